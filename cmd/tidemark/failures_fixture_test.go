package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
	"tidemark/record"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scripted"
	"tidemark/tidemarktest"
)

// failureScene is a broker with the topics a and b. Each has two partitions, and two records in the first.
type failureScene struct {
	*testing.T
	broker       *tidemarktest.Broker
	address, dir string
}

// A sceneStep prepares a scene, or makes something fail in it.
type sceneStep func(*failureScene)

func newFailureScene(t *testing.T, onDisk bool) *failureScene {
	s := &failureScene{T: t, dir: t.TempDir()}
	o := tidemarktest.Options{Config: map[string]string{"node.id": "1", "super.users": "User:ANONYMOUS",
		"authorizer.class.name": config.StandardAuthorizer, "transaction.state.log.num.partitions": "1"}}
	maps.Copy(o.Config, outageConfig)
	if onDisk {
		o.Dir = filepath.Join(s.dir, "node")
	}
	s.broker = tidemarktest.Start(t, o)
	s.address = s.broker.Addr()
	client := s.client()
	for _, topic := range []string{"a", "b"} {
		must.Succeed(t, s.broker.CreateTopic(t.Context(), topic, 2, nil))
		for _, key := range []string{"k", "other"} {
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(key)}).FirstErr())
		}
	}
	return s
}

func (s *failureScene) client() *kgo.Client {
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(s.broker.Addr()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression())))
	s.Cleanup(client.Close)
	return client
}

// run runs a line. CLUSTER stands for --bootstrap-server ADDRESS, DIR for a temporary directory, and FILE:TEXT for a
// file with that text, in which | separates the lines.
func (s *failureScene) run(line string) (output string, status int) {
	line = strings.NewReplacer("CLUSTER", "--bootstrap-server "+s.address, "ADDRESS", s.address,
		"DIR", s.dir).Replace(line)
	args := strings.Fields("tidemark " + line)
	for i, arg := range args {
		if text, ok := strings.CutPrefix(arg, "FILE:"); ok {
			args[i] = certs.File(s.T, []byte(strings.ReplaceAll(text, "|", "\n")))
		}
	}
	ctx, cancel := context.WithTimeout(s.Context(), hangTimeout)
	defer cancel()
	var out lockedBuffer
	env := &cli.Env{Stdin: strings.NewReader("first\nsecond\n"), Stdout: &out, Stderr: &out, Now: time.Now}
	status = run(ctx, env, args)
	if ctx.Err() != nil {
		s.Errorf("%s hangs", line)
	}
	return out.String(), status
}

// after runs lines that must succeed.
func after(lines ...string) sceneStep {
	return func(s *failureScene) {
		for _, line := range lines {
			if output, status := s.run(line); status != 0 {
				s.Fatalf("%s: status %d:\n%s", line, status, output)
			}
		}
	}
}

// refusal is the error of the injected faults. No client retries it.
var refusal = kerr.InvalidRequest

// refusalText matches the ways in which the commands print the refusal.
const refusalText = `InvalidRequest|INVALID_REQUEST|request being malformed`

// refusing makes the broker refuse the requests of an API, except for the first few.
func refusing(key kmsg.Key, except int32) sceneStep {
	return func(s *failureScene) {
		var requests atomic.Int32
		s.broker.Inject(key, tidemarktest.Fault{Err: refusal,
			Match: func(*tidemarktest.Request) bool { return requests.Add(1) > except }})
	}
}

func denyingReadsOfB(s *failureScene) {
	s.broker.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "b", Err: kerr.TopicAuthorizationFailed})
}

// refusingLast makes the broker report that the last item of each request has failed, and that the others succeeded.
func refusingLast(key kmsg.Key) sceneStep {
	return func(s *failureScene) {
		s.broker.Inject(key, tidemarktest.Fault{After: true,
			Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
				if !refuseLast(reflect.ValueOf(r.Response).Elem()) {
					s.Errorf("%T has no error code", r.Response)
				}
				return r.Response
			}})
	}
}

func refuseLast(item reflect.Value) bool {
	for i := range item.NumField() {
		list := item.Field(i)
		isList := list.Kind() == reflect.Slice && list.Len() > 0 && list.Type().Elem().Kind() == reflect.Struct
		if isList && refuseLast(list.Index(list.Len()-1)) {
			return true
		}
	}
	code := item.FieldByName("ErrorCode")
	if code.IsValid() {
		code.SetInt(int64(refusal.Code))
	}
	return code.IsValid()
}

// unsupported makes the broker respond to an API as one that is too old for it.
func unsupported(key kmsg.Key) sceneStep {
	return func(s *failureScene) {
		s.broker.Inject(kmsg.ApiVersions, tidemarktest.Fault{After: true,
			Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
				response := r.Response.(*kmsg.ApiVersionsResponse)
				var keys []kmsg.ApiVersionsResponseApiKey
				for _, k := range response.ApiKeys {
					if k.ApiKey != key.Int16() {
						keys = append(keys, k)
					}
				}
				response.ApiKeys = keys
				return response
			}})
	}
}

// withGroups gives the groups g and h of a type offsets in both topics, and no members.
func withGroups(kind string) sceneStep {
	return func(s *failureScene) {
		for _, group := range []string{"g", "h"} {
			line := fmt.Sprintf("kafka-%s-groups CLUSTER --group %s --reset-offsets --execute --from-file "+
				"FILE:a,0,1|a,1,0|b,0,1|b,1,0", kind, group)
			if kind == "streams" {
				after(strings.Replace(line, "--execute", "--dry-run", 1))(s) // waits for the coordinator
				s.joinAndLeave(group)
			}
			after(line)(s)
		}
	}
}

func (s *failureScene) joinAndLeave(group string) {
	none := []kmsg.TaskIDs{}
	must.Succeed(s, s.broker.CreateTopic(s.Context(), group+"-store-changelog", 2, nil))
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{SubtopologyID: "0",
			SourceTopics: []string{"a", "b"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: group + "-store-changelog"}}}}}
	for _, request := range []*kmsg.StreamsGroupHeartbeatRequest{
		{Group: group, MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"), Topology: topology,
			ActiveTasks: none, StandbyTasks: none, WarmupTasks: none},
		{Group: group, MemberID: "m", MemberEpoch: -1},
	} {
		if r, err := request.RequestWith(s.Context(), s.client().SeedBrokers()[0]); err != nil || r.ErrorCode != 0 {
			s.Fatalf("%+v, %v", r, err)
		}
	}
}

// quorumThatKeepsControllers replaces the broker with a controller that removes a voter, but cannot unregister it.
func quorumThatKeepsControllers(s *failureScene) {
	l := scripted.Listen(s.T)
	host, port, _ := cli.HostPort(l.Addr().String())
	s.address = scripted.Serve(s.T, l, func(request kmsg.Request) kmsg.Response {
		if _, ok := request.(*kmsg.MetadataRequest); ok {
			return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: host, Port: int32(port)}}}
		}
		return scripted.Usual(request)
	})
}

// withReassignments makes the broker list a reassignment for both partitions of a, which adds the broker 7.
func withReassignments(s *failureScene) {
	s.broker.Inject(kmsg.ListPartitionReassignments, tidemarktest.Fault{
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			topic := kmsg.ListPartitionReassignmentsResponseTopic{Topic: "a"}
			for p := range int32(2) {
				topic.Partitions = append(topic.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
					Partition: p, Replicas: []int32{1, 7}, AddingReplicas: []int32{7}})
			}
			return &kmsg.ListPartitionReassignmentsResponse{Topics: []kmsg.ListPartitionReassignmentsResponseTopic{topic}}
		}})
}

// withLargeSegments gives both topics an inactive segment whose time index has a gap.
func withLargeSegments(s *failureScene) {
	client, now := s.client(), time.Now()
	for _, topic := range []string{"a", "b"} {
		after("kafka-configs CLUSTER --alter --add-config segment.bytes=1048576 --topic " + topic)(s)
		for range 12 {
			r := &kgo.Record{Topic: topic, Key: []byte("k"), Value: make([]byte, 100<<10), Timestamp: now}
			must.Succeed(s, client.ProduceSync(s.Context(), r).FirstErr())
		}
	}
}

// stopped stops the broker, whose log directory is DIR/node.
func stopped(s *failureScene) { must.Succeed(s, s.broker.Close()) }

// blocking replaces the files that match a pattern in DIR with directories that are not empty. These can be neither
// read, written nor replaced, even by root. A pattern without a match is a name to create.
func blocking(pattern string) sceneStep {
	return func(s *failureScene) {
		path := filepath.Join(s.dir, pattern)
		paths := must.Value(filepath.Glob(path))
		if paths == nil {
			paths = []string{path}
		}
		for _, path := range paths {
			must.Succeed(s, os.RemoveAll(path))
			must.Succeed(s, os.MkdirAll(filepath.Join(path, "blocker"), 0o755))
		}
	}
}

// corrupting changes the first batch of the segments that match a pattern in DIR.
func corrupting(pattern string) sceneStep {
	return func(s *failureScene) {
		paths := must.Value(filepath.Glob(filepath.Join(s.dir, pattern)))
		if paths == nil {
			s.Fatalf("no file matches %s", pattern)
		}
		for _, path := range paths {
			data := must.Value(os.ReadFile(path))
			data[record.HeaderSize+1] ^= 0xff
			mustWrite(s.T, path, data)
		}
	}
}

// withFile creates a file in DIR, so that no directory can be created there.
func withFile(name string) sceneStep {
	return func(s *failureScene) { mustWrite(s.T, filepath.Join(s.dir, name), nil) }
}
