package scenario

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/offline/verify"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// tieredTopic is a tiered topic with one partition, and the records that it must have. They are two hours old, and one
// second apart. Segments roll by these times, so a leader puts four records in each.
type tieredTopic struct {
	*cluster.Cluster
	t        *testing.T
	topic    string
	began    time.Time
	start    int64
	records  []*kgo.Record // from offset 0 on
	written  int           // also on other branches
	findings []verify.Kind // what the bucket must show
}

func newTieredTopic(t *testing.T, c *cluster.Cluster, topic string, configs map[string]string,
	replicas ...int32) *tieredTopic {
	all := map[string]string{"remote.storage.enable": "true", "segment.ms": "3500", "min.insync.replicas": "1"}
	maps.Copy(all, configs)
	c.CreateTopic(t, topic, all, replicas)
	return &tieredTopic{Cluster: c, t: t, topic: topic, began: time.Now().Add(-2 * time.Hour).Truncate(time.Second)}
}

func (s *tieredTopic) end() int64 { return int64(len(s.records)) }

// write adds records, each in a batch of its own.
func (s *tieredTopic) write(count int) {
	s.t.Helper()
	client := s.Client(s.t) // an earlier producer may have lost records in an unclean election
	defer client.Close()
	for range count {
		r := &kgo.Record{Topic: s.topic, Value: cluster.Payload(fmt.Sprint(s.topic, s.written)),
			Timestamp: s.began.Add(time.Duration(s.written) * time.Second)}
		must.Succeed(s.t, client.ProduceSync(s.t.Context(), r).FirstErr())
		if r.Offset != s.end() {
			s.t.Fatalf("a record got offset %d, want %d", r.Offset, s.end())
		}
		s.records, s.written = append(s.records, r), s.written+1
	}
}

func (s *tieredTopic) configure(key, value string) {
	s.t.Helper()
	cluster.Retry(s.t, key+"="+value, func(ctx context.Context) error {
		return cluster.RequestConfig(ctx, s, s.topic, key, value)
	})
}

// evict leaves all records to remote storage. Later ones stay local.
func (s *tieredTopic) evict(replicas ...*cluster.Node) {
	s.t.Helper()
	s.configure("local.retention.ms", "1")
	cluster.AwaitEviction(s.t, s.topic, 0, replicas...)
	s.configure("local.retention.ms", "-2")
}

// awaitCopies waits until the complete copies in the store are as wanted.
func (s *tieredTopic) awaitCopies(what string, hold func([]cluster.RemoteCopy) bool) {
	s.t.Helper()
	cluster.Retry(s.t, what, func(context.Context) error {
		copies, err := s.Store.Copies(s.topic, 0)
		if err == nil && !hold(copies) {
			err = fmt.Errorf("the store has %v", copies)
		}
		return err
	})
}

// awaitCopy waits until a broker has copied an offset.
func (s *tieredTopic) awaitCopy(by *cluster.Node, offset int64) {
	s.t.Helper()
	s.awaitCopies(fmt.Sprintf("a copy of offset %d by %v", offset, by), func(all []cluster.RemoteCopy) bool {
		return slices.ContainsFunc(all, func(c cluster.RemoteCopy) bool {
			return c.Broker == by.ID && c.Start <= offset && offset <= c.End
		})
	})
}

// check reads all records from the leader, and looks up the time of each.
func (s *tieredTopic) check(leader *cluster.Node) {
	s.t.Helper()
	read, from := leader.ReadThrough(s.t, s.topic, 0, s.start, s.end()), leader.Reader(s.topic, 0)
	for _, r := range s.records[s.start:] {
		read.Fetches = append(read.Fetches, cluster.RetryRead(s.t, leader, from.Fetch, r.Offset))
		read.Lookups = append(read.Lookups, cluster.RetryRead(s.t, leader, from.Lookup, r.Timestamp.UnixMilli()-500))
	}
	must.Succeed(s.t, read.AgreeWith([]cluster.StoredLog{{Records: s.records[s.start:]}}))
}

// checkEach lets some replicas lead in turn, and then verifies the bucket.
func (s *tieredTopic) checkEach(replicas ...*cluster.Node) {
	s.t.Helper()
	for _, n := range replicas {
		s.MakeLeader(s.t, s.topic, n)
		s.check(n)
	}
	s.VerifyBucket(s.t, s.topic, s.findings...)
}
