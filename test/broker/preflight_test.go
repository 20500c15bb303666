package broker_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// wholeTree describes everything below root, lock files and empty directories included.
func wholeTree(t *testing.T, root string) map[string]string {
	t.Helper()
	tree := map[string]string{}
	must.Succeed(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		tree[path] = "no file"
		if err == nil && d.Type().IsRegular() {
			tree[path] = fmt.Sprintf("%x %v", sha256.Sum256(must.Value(os.ReadFile(path))), must.Value(d.Info()).ModTime())
		}
		return err
	}))
	return tree
}

// attempt is a start on the log directories d and e below root.
type attempt struct {
	*testing.T
	broker.Options
	root, d, e string
}

func (a *attempt) set(pairs ...string) {
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		a.Properties[key] = value
	}
}

func (a *attempt) copy(to, from string) {
	must.Succeed(a.T, os.RemoveAll(to))
	must.Succeed(a.T, os.CopyFS(to, os.DirFS(from)))
}

func (a *attempt) takenPort() string {
	taken := must.Value(net.Listen("tcp", "127.0.0.1:0"))
	a.Cleanup(func() { _ = taken.Close() })
	return taken.Addr().String()
}

func (a *attempt) addListener(entry string) {
	a.Properties["listeners"] += "," + entry
	a.set("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT")
}

// format leaves d as kafka-storage format does, and as the only log directory.
func (a *attempt) format() {
	must.Succeed(a.T, os.RemoveAll(a.d))
	must.Succeed(a.T, os.MkdirAll(a.d, 0o755))
	a.set("log.dirs=" + a.d)
	must.Succeed(a.T, checkpoint.WriteMetaProperties(vfs.OS(), filepath.Join(a.d, "meta.properties"),
		checkpoint.MetaProperties{ClusterID: "one", NodeID: 1, DirectoryID: ids.New()}, time.Now()))
	must.Succeed(a.T, metalog.WriteBootstrap(vfs.OS(), a.d, time.Now()))
}

func (a *attempt) formatAtLevel(level int16) {
	a.format()
	must.Succeed(a.T, metalog.WriteBootstrapRecords(vfs.OS(), a.d, time.Now(), []metadata.Record{
		{Body: &metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature, FeatureLevel: level}}}))
}

func (a *attempt) appendRecord(body metadata.Body) {
	brokertest.AppendMetadata(a.T, a.d, must.Value(metadata.Record{Body: body}.AppendTo(nil)))
}

// refusal is a reason not to start. Unless it needs used directories, it is also tried on absent ones.
type refusal struct {
	name, of  string
	needsUsed bool
	setUp     func(a *attempt)
	want      string
}

func setting(pairs ...string) func(*attempt) { return func(a *attempt) { a.set(pairs...) } }

var settingRefusals = []refusal{
	{"bad value", "scomv", false, setting("num.partitions=x"), "num.partitions"},
	{"bad default of topics", "scom", false, setting("log.segment.bytes=5"), "segment.bytes"},
	{"bad profile", "scom", false, setting("tidemark.api.versions=x"), "tidemark.api.versions"},
	{"guard", "scomv", false, setting("authorizer.class.name=a.Class"), "authorizer.class.name"},
	{"port in use", "scmv", false, func(a *attempt) {
		a.Properties["listeners"] = strings.Replace(a.Properties["listeners"], "127.0.0.1:0", a.takenPort(), 1)
	}, "address already in use"},
	{"admin port in use", "scomv", false, func(a *attempt) { a.set(brokertest.AdminKey + "=" + a.takenPort()) },
		"admin port"},
	{"admin token", "scom", false, func(a *attempt) {
		a.set(brokertest.AdminKey+"=127.0.0.1:0", brokertest.AdminTokenKey+"="+a.root+"/missing")
	}, brokertest.AdminTokenKey},
	{"keystore", "scmv", false, func(a *attempt) {
		a.addListener("SSL://127.0.0.1:0")
		a.set("ssl.keystore.location="+a.root+"/missing.p12", "ssl.keystore.password=secret")
	}, "missing.p12"},
	{"JAAS", "scmv", false, func(a *attempt) {
		a.addListener("SASL_PLAINTEXT://127.0.0.1:0")
		a.set("sasl.enabled.mechanisms=PLAIN")
	}, "JAAS"},
	{"OAuth without a validator", "scm", false, func(a *attempt) {
		a.addListener("SASL_PLAINTEXT://127.0.0.1:0")
		a.set("sasl.enabled.mechanisms=OAUTHBEARER", "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config="+
			"org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;")
	}, "without a validator"},
	{"OAuth without an issuer", "scm", false, func(a *attempt) {
		const own, classes = "listener.name.sasl_plaintext.oauthbearer.", "org.apache.kafka.common.security.oauthbearer."
		a.addListener("SASL_PLAINTEXT://127.0.0.1:0")
		a.set("sasl.enabled.mechanisms=OAUTHBEARER", own+"sasl.jaas.config="+classes+"OAuthBearerLoginModule required;",
			own+"sasl.server.callback.handler.class="+classes+"OAuthBearerValidatorCallbackHandler")
	}, "sasl.oauthbearer.expected.issuer"},
	{"unresolved placeholder", "scm", false, func(a *attempt) {
		a.set("ssl.key.password=${env:KEY}")
	}, "config.providers"},
	{"keystore of the controller", "cov", false, func(a *attempt) {
		a.set("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", "ssl.keystore.password=secret",
			"ssl.keystore.location="+a.root+"/missing.p12")
	}, "missing.p12"},
	{"login to other brokers", "cmv", false, func(a *attempt) {
		a.addListener("SASL_PLAINTEXT://127.0.0.1:0")
		a.set("sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
			"inter.broker.listener.name=SASL_PLAINTEXT",
			"listener.name.sasl_plaintext.plain.sasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required;")
	}, "PLAIN needs username"},
	{"initial controllers", "s", false, func(a *attempt) {
		a.format()
		must.Succeed(a.T, metalog.WriteVoters(vfs.OS(), a.d, time.Now(), []record.VoterInfo{{Voter: record.Voter{ID: 1}},
			{Voter: record.Voter{ID: 2}}}))
	}, "one of several controllers"},
	{"login to other controllers", "v", false, func(a *attempt) {
		a.set("listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.plain.sasl.jaas.config="+
				"org.apache.kafka.common.security.plain.PlainLoginModule required;")
	}, "PLAIN needs username"},
	{"formatted by a newer Kafka", "sco", false, func(a *attempt) { a.formatAtLevel(34) }, "metadata.version 34"},
	{"formatted by an older Kafka", "sco", false, func(a *attempt) { a.formatAtLevel(4) }, "Kafka 3.9"},
	{"too old for a cluster", "co", false, func(a *attempt) { a.formatAtLevel(16) }, "metadata.version=16"},
	{"a foreign folder", "scm", false, func(a *attempt) { must.Succeed(a.T, os.MkdirAll(a.e+"/backup", 0o755)) },
		"is not in the form of topic-partition"},
}

var directoryRefusals = []refusal{
	{"node id", "scom", true, setting("node.id=7"), "does not match node.id"},
	{"cluster id", "m", true, func(a *attempt) {
		for _, name := range []string{a.d + "/meta.properties", a.e + "/meta.properties"} {
			brokertest.WriteFile(a.T, name, string(must.Value(os.ReadFile(name)))+"cluster.id=other\n")
		}
	}, "cluster"},
	{"cluster id for new directories", "m", true, func(a *attempt) {
		must.Succeed(a.T, os.RemoveAll(a.root+"/logs"))
		a.ClusterID = "other"
	}, "cluster"},
	{"second directory of another cluster", "scom", true, func(a *attempt) {
		brokertest.WriteFile(a.T, a.e+"/meta.properties",
			string(must.Value(os.ReadFile(a.e+"/meta.properties")))+"cluster.id=other\n")
	}, "cluster other"},
	{"second directory is a copy", "scom", true, func(a *attempt) { a.copy(a.e, a.d) }, "is a copy"},
	{"second directory of ZooKeeper mode", "scom", true, func(a *attempt) {
		a.copy(a.e, golden.OlderKafka(a.T, "2.8.2"))
		a.AcceptStrays = true
	}, "ZooKeeper mode"},
	{"no metadata.version", "sco", true, func(a *attempt) {
		a.copy(a.d, golden.OlderKafka(a.T, "3.2.3"))
		must.Succeed(a.T, os.RemoveAll(a.e))
		a.set("log.dirs=" + a.d)
	}, "Kafka 3.2 or older"},
	{"unknown feature", "sco", true, func(a *attempt) {
		a.appendRecord(&metadata.FeatureLevelRecord{Name: "mirror.version", FeatureLevel: 1})
	}, "mirror.version"},
	{"level of a newer Kafka", "c", true, func(a *attempt) {
		a.appendRecord(&metadata.FeatureLevelRecord{Name: "share.version", FeatureLevel: 3})
	}, "share.version has level 3"},
	{"migration from ZooKeeper", "sco", true, func(a *attempt) {
		a.appendRecord(&metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature, FeatureLevel: 21})
		a.appendRecord(&metadata.ZkMigrationStateRecord{State: 1})
	}, "in the middle of a migration from ZooKeeper"},
	{"tiered storage", "sc", true, func(a *attempt) {
		a.appendRecord(&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "a",
			Name:  settings.TieredKey,
			Value: new("true")})
	}, "tiered storage"},
	{"stored keystore", "s", true, func(a *attempt) {
		a.addListener("SSL://127.0.0.1:0")
		for key, value := range map[string]string{"location": a.root + "/stored.p12", "password": "secret"} {
			a.appendRecord(&metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, ResourceName: "1",
				Name: "listener.name.ssl.ssl.keystore." + key, Value: &value})
		}
	}, "stored.p12"},
	{"stored voters", "sco", true, func(a *attempt) {
		brokertest.WriteFile(a.T, a.d+"/__cluster_metadata-0/quorum-state", `{"leaderId":2,"leaderEpoch":9,`+
			`"currentVoters":[{"voterId":1},{"voterId":2}],"data_version":0}`)
	}, "controller.quorum.voters"},
	{"more static voters than are stored", "v", true, setting(), "controller.quorum.voters"},
	{"damaged metadata log", "sco", true, func(a *attempt) {
		name := a.d + "/__cluster_metadata-0/00000000000000000000.log"
		data := must.Value(os.ReadFile(name))
		data[70] ^= 1
		brokertest.WriteFile(a.T, name, string(data))
	}, "corrupt batch"},
	{"no metadata log", "sco", true, func(a *attempt) { must.Succeed(a.T, os.RemoveAll(a.d+"/__cluster_metadata-0")) },
		"new, empty cluster"},
	{"separate metadata.log.dir", "scom", true, func(a *attempt) { a.set("metadata.log.dir=" + a.root + "/new/meta") },
		"has a metadata log"},
	{"duplicate partition", "sc", true, func(a *attempt) {
		from := must.Value(filepath.Glob(a.root + "/logs/?/a-0"))[0]
		third := filepath.Join(a.root, "third")
		a.copy(third+"/a-0", from)
		a.copy(map[bool]string{true: a.e, false: a.d}[filepath.Dir(from) == a.d]+"/a-0", from)
		must.Succeed(a.T, os.RemoveAll(from))
		m := must.Value(checkpoint.ReadMetaProperties(vfs.OS(), a.d+"/meta.properties"))
		m.DirectoryID = ids.New()
		must.Succeed(a.T, checkpoint.WriteMetaProperties(vfs.OS(), third+"/meta.properties", m, time.Now()))
		a.Properties["log.dirs"] += "," + third
	}, "Duplicate log directories"},
	{"one folder under two names", "sc", true, func(a *attempt) {
		must.Succeed(a.T, os.RemoveAll(must.Value(filepath.Glob(a.root + "/logs/?/a-1"))[0]))
		must.Succeed(a.T, os.Symlink(must.Value(filepath.Glob(a.root + "/logs/?/a-0"))[0], a.d+"/a-1"))
	}, "a-1"},
}

// Whatever the reason, and whatever the roles: a start that is rejected leaves no trace, and Check predicts it.
func TestFailedStartupsChangeNothing(t *testing.T) {
	t.Parallel()
	controller := brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.ControllerAlone, t.TempDir(),
		"")).Addresses()[0]
	own, members := t.TempDir(), t.TempDir()
	b := brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.SingleNode, own, ""))
	must.Value(kadm.NewClient(brokertest.Client(t, b)).CreateTopic(t.Context(), 2, 1, nil, "a"))
	brokertest.Stop(t, b)
	brokertest.Stop(t, brokertest.Start(t, "", brokertest.PropertiesOf(brokertest.Joining, members, controller)))

	for _, r := range append(settingRefusals, directoryRefusals...) {
		for _, kind := range r.of {
			used := map[bool]string{false: own, true: members}[kind == brokertest.Joining]
			if kind != brokertest.OneOfThree || r.needsUsed {
				t.Run(fmt.Sprintf("%s/%c/used", r.name, kind), func(t *testing.T) { r.try(t, kind, used, controller) })
			}
			if !r.needsUsed {
				t.Run(fmt.Sprintf("%s/%c/new", r.name, kind), func(t *testing.T) { r.try(t, kind, "", controller) })
			}
		}
	}
}

func (r refusal) try(t *testing.T, kind rune, used, controller string) {
	root := t.TempDir()
	a := &attempt{T: t, root: root, d: root + "/logs/d", e: root + "/logs/e"}
	a.Properties = brokertest.PropertiesOf(kind, root, controller)
	if kind == brokertest.OneOfThree {
		ports := proc.FreePorts(t, 2)
		a.set(fmt.Sprintf("controller.quorum.voters=1@127.0.0.1:0,2@127.0.0.1:%d,3@127.0.0.1:%d", ports[0], ports[1]))
	}
	if used != "" {
		a.copy(root+"/logs", used+"/logs")
		must.Succeed(t, os.Remove(a.d+"/.lock")) // as Kafka 4 does when it stops
	}
	r.setUp(a)
	before := wholeTree(t, root)
	_, predicted := checkUnchanged(t, root, a.Options)
	b, err := brokertest.TryStart(t, a.Options)
	if err == nil {
		brokertest.Stop(t, b)
		t.Fatal("the node started")
	}
	if !strings.Contains(err.Error(), r.want) {
		t.Errorf("got %q, want a reason with %q", err, r.want)
	}
	port := regexp.MustCompile(`127\.0\.0\.1:\d+`) // only startup gets a port in place of 0
	if predicted == nil || port.ReplaceAllString(predicted.Error(), "") != port.ReplaceAllString(err.Error(), "") {
		t.Errorf("the check gave %q, but the start %q", predicted, err)
	}
	if diff := cmp.Diff(before, wholeTree(t, root)); diff != "" {
		t.Errorf("the refused start left traces (-before +after):\n%s", diff)
	}
}

// These settings of a single node name no other controller.
func TestSoleVotersStart(t *testing.T) {
	t.Parallel()
	const servers = "controller.quorum.bootstrap.servers="
	for name, setUp := range map[string]func(*attempt){
		"two names of itself": setting(servers + "localhost:0,127.0.0.1:0"),
		"no cluster id":       setting(servers + "127.0.0.1:2"),
		"formatted as the only voter": func(a *attempt) {
			a.format()
			id := must.Value(checkpoint.ReadMetaProperties(vfs.OS(), a.d+"/meta.properties")).DirectoryID
			must.Succeed(a.T, metalog.WriteVoters(vfs.OS(), a.d, time.Now(), []record.VoterInfo{
				{Voter: record.Voter{ID: 1, DirectoryID: id}}}))
			a.set(servers + "127.0.0.1:2")
		},
		"the name that clients use": func(a *attempt) {
			a.format()
			a.set(servers+"kafka:9093", "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://:9093",
				"advertised.listeners=PLAINTEXT://kafka:9092")
		},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			a := &attempt{T: t, root: root, d: root + "/logs/d"}
			a.Properties = brokertest.PropertiesOf(brokertest.SingleNode, root, "")
			setUp(a)
			brokertest.Start(t, "", a.Properties)
		})
	}
}
