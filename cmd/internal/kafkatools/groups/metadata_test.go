package groups

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// countListings counts the Metadata requests for all topics from now on.
func (f *resetFixture) countListings() *atomic.Int64 {
	var n atomic.Int64
	f.broker.Inject(kmsg.Metadata, tidemarktest.Fault{Drop: true, Match: func(r *tidemarktest.Request) bool {
		if r.Body.(*kmsg.MetadataRequest).Topics == nil {
			n.Add(1)
		}
		return false
	}})
	return &n
}

func TestAllTopicsAreListedOnceForAnyNumberOfGroups(t *testing.T) {
	f := newResetFixture(t)
	listings := f.countListings()
	for _, groups := range []int{2, 20} {
		for i := range groups {
			f.commit(fmt.Sprint("group-", i), 7)
		}
		for _, line := range []string{"--describe", "--reset-offsets --all-topics --to-offset 7 --dry-run",
			"--reset-offsets --topic orders --to-offset 0 --execute"} {
			listings.Store(0)
			r := f.run(Tool, "", f.server()+"--all-groups "+line)
			if r.status != 0 || strings.Count(r.out, "group-") < groups || listings.Load() != 1 {
				t.Errorf("%s with %d groups listed all topics %d times: %+v", line, groups, listings.Load(), r)
			}
		}
	}
}

func TestCachedMetadataFollowsChanges(t *testing.T) {
	f := newResetFixture(t)
	ctx, other := t.Context(), kadm.NewClient(f.client)
	admin := must.Value(cli.NewAdmin(&cli.Env{Stderr: t.Output()}, cli.Properties{"bootstrap.servers": f.broker.Addr()}))
	defer admin.Close()
	topicOf := func(name string, partition int32) cli.Topic {
		return must.Value(admin.TopicsOf(ctx, []cli.Partition{{Topic: name, ID: partition}}))[name]
	}
	orders := topicOf("orders", 0)
	listings := f.countListings()
	for range 2 {
		if topicOf("later", 0).Topic != nil {
			t.Error("asking for a missing topic created it")
		}
	}
	must.Succeed(t, f.broker.CreateTopic(ctx, "later", 1, nil))
	must.Value(other.UpdatePartitions(ctx, 3, "orders"))
	if topicOf("later", 0).Topic == nil || len(topicOf("orders", 2).Partitions) != 3 || listings.Load() != 0 {
		t.Errorf("a new topic or partition is missing, or took %d requests for all topics", listings.Load())
	}
	created := kafka.UUID(must.Value(other.CreateTopic(ctx, 1, 1, nil, "last")).ID)
	if name := must.Value(admin.NamesOf(ctx, []kafka.UUID{created}))[created]; name != "last" {
		t.Errorf("a new topic id has the name %q", name)
	}
	listings.Store(0)
	f.broker.Inject(kmsg.ListOffsets, tidemarktest.Fault{Err: kerr.NotLeaderForPartition, Times: 1})
	found := must.Value(admin.ListOffsets(ctx, cli.Partitions([]cli.Topic{orders}), latestOffset))
	if found[0].Offset != 600 || listings.Load() != 1 {
		t.Errorf("after a leader change: %+v, with %d refreshes", found, listings.Load())
	}
}
