package broker_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/internal/broker"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/settings"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// checkUnchanged also requires that the check changes no content or timestamp below root.
func checkUnchanged(t *testing.T, root string, o broker.Options) (broker.CheckResult, error) {
	t.Helper()
	describe := func() map[string]string {
		tree := wholeTree(t, root)
		must.Succeed(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			tree[path] += must.Value(d.Info()).ModTime().String()
			return err
		}))
		return tree
	}
	before := describe()
	checked, err := brokertest.CheckAnswered(t, o)
	if diff := cmp.Diff(before, describe()); diff != "" {
		t.Errorf("the check left traces (-before +after):\n%s", diff)
	}
	return checked, err
}

func TestCheckGivesTheWarningsOfTheStart(t *testing.T) {
	t.Parallel()
	controller := brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.ControllerAlone, t.TempDir(),
		"")).Addresses()[0]
	for _, kind := range []rune{brokertest.SingleNode, brokertest.Combined, brokertest.ControllerAlone,
		brokertest.Joining} {
		t.Run(string(kind), func(t *testing.T) {
			root := t.TempDir()
			a := &attempt{T: t, root: root, d: root + "/logs/d"}
			a.Properties = brokertest.PropertiesOf(kind, root, controller)
			a.set("log.retention.hour=1", "super.users=Group:admins", "min.insync.replicas=2",
				"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
				"allow.everyone.if.no.acl.found=true")
			compare := func(wanted ...string) {
				t.Helper()
				predicted := brokertest.WarningsOf(a.Options, func(o broker.Options) { must.Value(checkUnchanged(t, root, o)) })
				given := brokertest.WarningsOf(a.Options,
					func(o broker.Options) { brokertest.Stop(t, must.Value(brokertest.TryStart(t, o))) })
				for _, part := range wanted {
					has := func(line string) bool { return strings.Contains(line, part) }
					i := slices.IndexFunc(given, has)
					if i < 0 || !slices.Contains(predicted, given[i]) {
						t.Errorf("want the same line with %q from the start:\n%s\nand the check:\n%s", part, given, predicted)
					}
				}
			}
			compare("log.retention.hour", "super.users looks wrong", "the cluster has no ACL")
			if kind == brokertest.Joining {
				return
			}
			a.appendRecord(&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "min.insync.replicas",
				Value: new("1")})
			a.ClusterID = "other"
			wanted := []string{"ignoring the configured cluster id"}
			if kind != brokertest.SingleNode {
				wanted = append(wanted, "another default")
			}
			compare(wanted...)
		})
	}
}

func TestCheckOfOneOfThreeVoters(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		root := t.TempDir() // it must outlast the nodes
		nodes := brokertest.NewTrio(t, nil)
		n := nodes[0]
		n.FS, n.Properties["log.dirs"] = vfs.OS(), root+"/data"
		if checked, err := checkUnchanged(t, root, n.Options); err != nil || !brokertest.Skips(checked, "cluster id") {
			t.Errorf("unformatted: got %+v, %v", checked, err)
		}
		nodes.Start()
		nodes.Create("a")
		if checked, err := broker.Check(t.Context(), n.Options); err != nil || !brokertest.Skips(checked, n.Address) {
			t.Errorf("running: got %+v, %v", checked, err)
		}
		eventually.True(t, "a replica", func() bool { return len(must.Value(filepath.Glob(root+"/data/a-?"))) > 0 })
		nodes.Stop()
		if checked, err := checkUnchanged(t, root, n.Options); err != nil || !brokertest.Skips(checked, "other controllers") {
			t.Errorf("stopped: got %+v, %v", checked, err)
		}
		brokertest.AppendMetadata(t, root+"/data", must.Value(metadata.Record{Body: &metadata.ConfigRecord{ResourceName: "a",
			ResourceType: metadata.ResourceTopic, Name: settings.TieredKey, Value: new("true")}}.AppendTo(nil)))
		if _, err := checkUnchanged(t, root, n.Options); err == nil || !strings.Contains(err.Error(), "tiered storage") {
			t.Errorf("with a tiered topic: got %v", err)
		}
	})
}

func TestCheckGoesOnWithoutAController(t *testing.T) {
	t.Parallel()
	a := &attempt{T: t, root: t.TempDir()}
	a.Properties = brokertest.PropertiesOf(brokertest.Joining, a.root, fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0]))
	a.set("initial.broker.registration.timeout.ms=100")
	if checked, err := broker.Check(t.Context(), a.Options); !errors.Is(err, lifecycle.ErrNoController) ||
		!brokertest.Skips(checked, "is compatible with the cluster") {
		t.Errorf("got %+v, %v", checked, err)
	}
	a.set("listeners=PLAINTEXT://" + a.takenPort())
	if _, err := broker.Check(t.Context(), a.Options); err == nil || !strings.Contains(err.Error(), "already in use") {
		t.Errorf("with a port in use: got %v", err)
	}
}

// The simulated disk and sockets must fail where the real ones do.
func TestCheckReportsSystemErrors(t *testing.T) {
	t.Parallel()
	for name, setUp := range map[string]func(*attempt){
		"one directory twice": func(a *attempt) {
			must.Succeed(a.T, os.MkdirAll(a.d, 0o755))
			must.Succeed(a.T, os.Symlink(a.d, a.e))
		},
		"a broken link": func(a *attempt) {
			must.Succeed(a.T, os.Symlink(a.root+"/unmounted", a.root+"/link"))
			a.set("log.dirs=" + a.root + "/link")
		},
		"a file": func(a *attempt) {
			brokertest.WriteFile(a.T, a.root+"/file", "")
			a.set("log.dirs=" + a.root + "/file")
		},
		"one port twice": func(a *attempt) {
			address := fmt.Sprint("127.0.0.1:", proc.FreePorts(a.T, 1)[0])
			a.set(brokertest.AdminKey+"="+address, "listeners=CONTROLLER://127.0.0.1:0,PLAINTEXT://"+address)
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			a := &attempt{T: t, root: root, d: root + "/logs/d", e: root + "/logs/e"}
			a.Properties = brokertest.PropertiesOf(brokertest.SingleNode, root, "")
			setUp(a)
			_, predicted := checkUnchanged(t, root, a.Options)
			_, err := brokertest.TryStart(t, a.Options)
			if err == nil || predicted == nil || predicted.Error() != err.Error() ||
				errors.Is(err, vfs.ErrLocked) != errors.Is(predicted, vfs.ErrLocked) {
				t.Errorf("the check gave %q, but the start %q", predicted, err)
			}
		})
	}
}
