package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
)

// levelsTranscript holds command lines after a $, each with what the tool of Kafka 4.4.0 prints at a Kafka 4.4.0. The
// node begins at the levels of 4.3. TestLevelsAgainstKafka writes the responses with -rewrite.
const levelsTranscript = "testdata/levels.txt"

// levelsNode is a node that is broker and controller.
type levelsNode struct{ dir, addr, controller string }

func newLevelsNode(t *testing.T) levelsNode {
	ports := proc.FreePorts(t, 2)
	return levelsNode{filepath.Join(t.TempDir(), "data"), fmt.Sprint("127.0.0.1:", ports[0]),
		fmt.Sprint("127.0.0.1:", ports[1])}
}

func (n levelsNode) settings() map[string]string {
	return map[string]string{"process.roles": "broker,controller", "node.id": "1", "log.dirs": n.dir,
		"controller.quorum.voters": "1@" + n.controller, "controller.listener.names": "CONTROLLER",
		"listeners":                      "PLAINTEXT://" + n.addr + ",CONTROLLER://" + n.controller,
		"advertised.listeners":           "PLAINTEXT://" + n.addr,
		"authorizer.class.name":          "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found": "true", "tidemark.admin.listener": "",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
		"transaction.state.log.num.partitions": "1"}
}

func (n levelsNode) configFile(t *testing.T) string {
	name, text := filepath.Join(t.TempDir(), "server.properties"), ""
	for key, value := range n.settings() {
		text += key + "=" + value + "\n"
	}
	mustWrite(t, name, []byte(text))
	return name
}

// serve runs Tidemark in this process. Unless its controller is open, it is a single node.
func (n levelsNode) serve(t *testing.T, open bool) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	_, status := startServe(ctx, t, "--config", n.configFile(t), "--listen", n.addr,
		"--set", fmt.Sprint("tidemark.controller.open=", open))
	return func() {
		cancel()
		if <-status != 0 {
			t.Error("Tidemark did not stop cleanly")
		}
	}
}

// registerControllers plays the controllers 7 to 9, which register and are never seen again.
func (n levelsNode) registerControllers(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.controller))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for id := int32(7); id <= 9; id++ {
		request := kmsg.ControllerRegistrationRequest{ControllerID: id, IncarnationID: [16]byte{1},
			Listeners: []kmsg.ControllerRegistrationRequestListener{{Name: "CONTROLLER", Host: "127.0.0.1", Port: 1}}}
		for _, f := range metadata.SupportedFeatures() {
			request.Features = append(request.Features, kmsg.ControllerRegistrationRequestFeature{Name: f.Name,
				MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
		if r, err := request.RequestWith(t.Context(), client.SeedBrokers()[0]); err != nil || r.ErrorCode != 0 {
			t.Fatalf("register controller %d: %+v, %v", id, r, err)
		}
	}
}

type levelsStep struct{ line, answer string }

func levelsSteps(t *testing.T) (steps []levelsStep) {
	for _, text := range strings.Split("\n"+readText(t, levelsTranscript), "\n$ ")[1:] {
		line, answer, _ := strings.Cut(text, "\n")
		steps = append(steps, levelsStep{line, strings.TrimRight(answer, "\n")})
	}
	return steps
}

// levelsNoise matches stack frames, Tidemark's advice, the numbers of clients, the offset of the metadata, and the
// description of the connection in a rejection.
var levelsNoise = regexp.MustCompile(`(?m)^(\s+at |\s+\.\.\. \d+ more|tidemark: ).*\n|client-\d+|Epoch: \d+|` +
	`(Request Request\(|Cluster authorization failed).*`)

// answer runs the line of a step. CONFIG in it stands for the settings of a node with an empty directory.
func (n levelsNode) answer(t *testing.T, line string, tool func(args []string) proc.Result) string {
	empty := n
	empty.dir += "-empty"
	defer os.RemoveAll(empty.dir)
	r := tool(strings.Fields(strings.NewReplacer("ADDR", "--bootstrap-server "+n.addr, "CONTROLLER", n.controller,
		"CONFIG", empty.configFile(t)).Replace(line)))
	text := fmt.Sprintf("%sexit status %d\n%s", r.Stdout, r.Exit, r.Stderr)
	text = strings.ReplaceAll(levelsNoise.ReplaceAllString(logTime.ReplaceAllString(text, "[TIME]"), ""), empty.dir, "DIR")
	// A broker in a cluster advertises a higher minimum feature level than Kafka.
	text = strings.Replace(text, "SupportedMinVersion: 3.7-IV2", "SupportedMinVersion: 3.3-IV3", 1)
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	if strings.Count(text, "(principal=") > 1 {
		slices.Sort(lines) // Java's order changes from run to run
	}
	return strings.Join(lines, "\n")
}

// onlyShows reports whether a step may be repeated. A broker can answer it before it knows the last change.
func (s levelsStep) onlyShows() bool {
	return strings.Contains(s.line, "--list") || strings.HasSuffix(s.line, " describe")
}

func (n levelsNode) expect(t *testing.T, steps []levelsStep, tool func(args []string) proc.Result) {
	for _, step := range steps {
		compare := func() error {
			if got := n.answer(t, step.line, tool); got != step.answer {
				return fmt.Errorf("%s\ngot:\n%s\nwant:\n%s", step.line, got, step.answer)
			}
			return nil
		}
		if step.onlyShows() {
			eventually.NoError(t, compare)
		} else if err := compare(); err != nil {
			t.Error(err)
		}
	}
}

func ourTool(t *testing.T, args ...string) proc.Result {
	out, errs, status := call(t, "", args...)
	return proc.Result{Stdout: out, Stderr: errs, Exit: status}
}

func TestVerifyAcceptsAFormattedDirectory(t *testing.T) {
	n := newLevelsNode(t)
	folder := filepath.Join(n.dir, "__cluster_metadata-0")
	if r := ourTool(t, "kafka-storage", "format", "-t", "one", "-c", n.configFile(t)); r.Exit != 0 {
		t.Fatalf("format: %+v", r)
	}
	if err := os.Mkdir(folder, 0o755); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, filepath.Join(folder, "00000000000000000000-0000000000.checkpoint"),
		[]byte(readText(t, "../../internal/cluster/metadata/quorum/testdata/formatted-4.4.0.checkpoint")))
	if r := ourTool(t, "log", "verify", n.dir); r.Exit != 0 {
		t.Errorf("before the first start: %+v", r)
	}
	mustWrite(t, filepath.Join(folder, "quorum-state"), []byte("{}"))
	if r := ourTool(t, "log", "verify", n.dir); !strings.Contains(r.Stdout, "metadata-missing") {
		t.Errorf("with the trace of a start: %+v", r)
	}
}

func TestLevelsOfKafka44(t *testing.T) {
	for name, open := range map[string]bool{"single node": false, "open controller": true} {
		t.Run(name, func(t *testing.T) {
			n, steps := newLevelsNode(t), levelsSteps(t)
			stop := n.serve(t, open)
			if open {
				n.registerControllers(t)
			} else { // it has no controller listener, and knows no other controller
				steps = slices.DeleteFunc(steps, func(s levelsStep) bool {
					return strings.Contains(s.line, "CONTROLLER") || strings.Contains(s.answer, "no longer registered")
				})
			}
			for i := range steps { // unlike Kafka's tool, ours fails if it cannot make a change
				steps[i].answer = strings.Replace(steps[i].answer, "API.\nexit status 0", "API.\nexit status 1", 1)
			}
			n.expect(t, steps, func(args []string) proc.Result { return ourTool(t, args...) })
			stop()
		})
	}
}
