package deadletter

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/record"
)

// testBroker is a broker whose topic takes two DLQ records in a batch. Each append takes 10 s.
type testBroker struct {
	*Sender
	answers []error // of the next appends; the last one repeats
	appends []int32 // their numbers of DLQ records
	now     time.Time
	log     strings.Builder
}

func (w *testBroker) Create(string, map[string]string) error { return kerr.InvalidReplicationFactor }

func (*testBroker) NoteDropped(string, error) {}

func (w *testBroker) Append(_ context.Context, _ kafka.TopicIDPartition, batch []byte, _ time.Duration) error {
	w.appends, w.now = append(w.appends, record.Batch(batch).Count()), w.now.Add(10*time.Second)
	return w.answers[min(len(w.appends), len(w.answers))-1]
}

func newTestBroker(t *testing.T, topic string, answers ...error) *testBroker {
	props := map[string]string{"node.id": "1", "listeners": "PLAINTEXT://localhost:9092", "message.max.bytes": "500",
		"errors.deadletterqueue.auto.create.topics.enable": "true"}
	config.FillStandalone(props)
	node, err := config.NewNode(props)
	delta, id := metadata.NewDelta(metadata.NewImage()), kafka.UUID{1}
	for _, body := range []metadata.Body{&metadata.RegisterBrokerRecord{BrokerID: 1},
		&metadata.TopicRecord{Name: "dlq.a", TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceTopic, ResourceName: "dlq.a", Name: enableKey,
			Value: new(" True ")},
		&metadata.ConfigRecord{ResourceType: metadata.ResourceGroup, ResourceName: "g", Name: config.DeadLetterTopicKey,
			Value: &topic}} {
		err = errors.Join(err, delta.Replay(metadata.Record{Body: body}))
	}
	if err != nil {
		t.Fatal(err)
	}
	w, image := &testBroker{answers: answers, now: time.UnixMilli(1_700_000_000_000)}, delta.Image()
	w.Sender = NewSender(Options{Image: func() *metadata.Image { return image }, Node: func() *config.Node { return node },
		Clock: func() time.Time { return w.now }, Logger: slog.New(slog.NewTextHandler(&w.log, nil))})
	w.SetBroker(w)
	return w
}

// send sends five DLQ records, and returns the offsets that are dealt with.
func (w *testBroker) send(ctx context.Context) (ended []int64, err error) {
	err = w.Send(ctx, "g", &replica.Partition{Topic: "a"}, []share.DLQRange{{First: 0, Last: 2}, {First: 7, Last: 8}},
		func(ranges []share.DLQRange) {
			for offset := range offsets(ranges) {
				ended = append(ended, offset)
			}
		})
	return ended, err
}

func TestFailures(t *testing.T) {
	for name, c := range map[string]struct {
		topic            string
		answers          []error
		appends          []int32
		written, dropped int64
		warning          string
	}{
		"none":    {"dlq.a", []error{nil}, []int32{2, 2, 1}, 5, 0, ""},
		"passing": {"dlq.a", []error{nil, kerr.NotEnoughReplicas, nil}, []int32{2, 2, 2, 1}, 5, 0, ""},
		"lasting": {"dlq.a", append(slices.Repeat([]error{kerr.NetworkException}, 4), nil), []int32{2, 2, 2, 2, 2, 2, 1},
			5, 0, "they stay pending"},
		"final":      {"dlq.a", []error{kerr.MessageTooLarge, nil}, []int32{2, 2, 1}, 3, 2, "MESSAGE_TOO_LARGE"},
		"repeated":   {"dlq.a", []error{kerr.TopicAuthorizationFailed}, []int32{2, 2, 1}, 0, 5, "AUTHORIZATION"},
		"prefix":     {"dead", nil, nil, 0, 5, "does not begin with"},
		"white name": {" dlq.a ", []error{nil}, []int32{2, 2, 1}, 5, 0, ""},
	} {
		w := newTestBroker(t, c.topic, c.answers...)
		ended, err := w.send(t.Context())
		if err != nil || !slices.Equal(ended, []int64{0, 1, 2, 7, 8}) || !slices.Equal(w.appends, c.appends) ||
			w.Written.Load() != c.written || w.Dropped.Load() != c.dropped {
			t.Errorf("%s: error %v, ended %v, appends %v, written %d, dropped %d", name, err, ended, w.appends,
				w.Written.Load(), w.Dropped.Load())
		}
		if log := w.log.String(); !strings.Contains(log, c.warning) || strings.Count(log, "\n") != min(len(c.warning), 1) {
			t.Errorf("%s: want at most one line, with %q:\n%s", name, c.warning, log)
		}
	}
}

func TestShutdownDropsNoRecord(t *testing.T) {
	w := newTestBroker(t, "dlq.a", nil, kerr.NotLeaderForPartition)
	ctx, cancel := context.WithCancel(t.Context())
	w.o.Clock = func() time.Time {
		if len(w.appends) == 2 {
			cancel()
		}
		return w.now
	}
	if ended, err := w.send(ctx); !errors.Is(err, context.Canceled) || len(ended) != 2 || w.Dropped.Load() != 0 {
		t.Errorf("error %v, ended %v, dropped %d", err, ended, w.Dropped.Load())
	}
}

func TestRecordsWaitForEnoughBrokersToCreateTheTopic(t *testing.T) {
	w := newTestBroker(t, "dlq.b")
	ctx, cancel := context.WithCancel(t.Context())
	w.o.Clock = func() time.Time {
		if w.Retries.Load() == 2 {
			cancel()
		}
		w.now = w.now.Add(time.Hour)
		return w.now
	}
	if ended, err := w.send(ctx); !errors.Is(err, context.Canceled) || len(ended) > 0 ||
		!strings.Contains(w.log.String(), "create the topic: INVALID_REPLICATION_FACTOR") {
		t.Errorf("error %v, ended %v, log:\n%s", err, ended, w.log.String())
	}
}

func TestDiscard(t *testing.T) {
	w := newTestBroker(t, "dlq.a", nil)
	w.o.Discard = true
	if ended, err := w.send(t.Context()); err != nil || len(ended) != 5 || w.appends != nil {
		t.Errorf("error %v, ended %v, appends %v", err, ended, w.appends)
	}
}

func TestWarningBelowTheLevel(t *testing.T) {
	w := newTestBroker(t, "dlq.a")
	group := metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}
	WarnOfProblems(w.o.Logger, w.o.Image(), w.o.Node(), append(slices.Repeat([]metadata.ConfigResource{group}, 12),
		metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "other"}))
	if log := w.log.String(); strings.Count(log, `group=g topic=dlq.a reason="share.version is below 2`) != warnedGroups ||
		!strings.HasSuffix(log, "further_groups=2\n") {
		t.Error(log)
	}
}
