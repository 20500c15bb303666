package tools

import (
	"context"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
)

// TestConsumerGroupsTool covers empty groups, groups of each protocol with members, and errors.
func TestConsumerGroupsTool(t *testing.T) {
	c := startComparison(t, nil)
	c.maskBrokers = func(cmd command, o output) output {
		o = o.replace(randomID, "ID")
		if cmd.has("--members") { // the order of members depends on their random IDs
			return o.sorted()
		}
		return o
	}
	c.directives = map[string]func(*broker, []string){"members": func(b *broker, _ []string) {
		startMember(t, b.Addr, "live", kgo.Balancers(kgo.RangeBalancer()), kgo.ClientID("first"))
		startMember(t, b.Addr, "live", kgo.Balancers(kgo.RangeBalancer()), kgo.ClientID("second"))
		startMember(t, b.Addr, "static", kgo.InstanceID("an-instance"), kgo.ClientID("a-client-with-a-long-name"))
		startMember(t, b.Addr, "newer", kgo.ServerSideBalancer(), kgo.ClientID("third"))
		awaitGroups(t, b, map[string]int{"live": 2, "static": 1}, "newer")
	}}
	c.writeFile("one.csv", "demo-b,0,2\ndemo-b,1,100\ndemo-a,0,0\n")
	c.ownFiles = map[string]string{"own.csv": "MINE-g,demo-b,0,2\nother,demo-b,1,1\n"}
	c.writeFile("bad.csv", "demo-b,zero,2\n")
	c.runScript("groups.tsv")
}

func TestConsumerCommitsItsStartOffsets(t *testing.T) {
	startComparison(t, nil).runScript("start_offsets.tsv")
}

// startMember consumes demo-b as a member of a group until the end of the test.
func startMember(t *testing.T, addr, group string, options ...kgo.Opt) {
	t.Helper()
	all := append([]kgo.Opt{kgo.SeedBrokers(addr), kgo.ConsumerGroup(group), kgo.ConsumeTopics("demo-b"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit()}, options...)
	client, err := kgo.NewClient(all...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			client.PollFetches(ctx)
			if err := client.CommitUncommittedOffsets(ctx); err != nil && ctx.Err() == nil {
				t.Logf("%s: commit: %v", group, err)
			}
		}
	}()
	t.Cleanup(func() {
		stop()
		<-done
		client.Close()
	})
}

// awaitGroups waits until the classic groups are stable with the given numbers of members, the group of the consumer
// protocol is stable with one, and each has committed all records of demo-b.
func awaitGroups(t *testing.T, b *broker, classic map[string]int, newer string) {
	t.Helper()
	admin, ctx := kadm.NewClient(b.Client(t)), t.Context()
	stable := func() bool {
		groups, err := admin.DescribeGroups(ctx, slices.Collect(maps.Keys(classic))...)
		for name, members := range classic {
			if g := groups[name]; err != nil || g.State != "Stable" || len(g.Members) != members {
				return false
			}
		}
		groupsOfNewer, err := admin.DescribeConsumerGroups(ctx, newer)
		return err == nil && groupsOfNewer[newer].State == "Stable" && len(groupsOfNewer[newer].Members) == 1
	}
	committed := func(group string) bool {
		offsets, err := admin.FetchOffsets(ctx, group)
		ends, errOfEnds := admin.ListEndOffsets(ctx, "demo-b")
		if err != nil || errOfEnds != nil {
			return false
		}
		all := true
		ends.Each(func(end kadm.ListedOffset) {
			at, _ := offsets.Lookup("demo-b", end.Partition)
			all = all && (end.Offset == 0 || at.At == end.Offset)
		})
		return all
	}
	names := append(slices.Collect(maps.Keys(classic)), newer)
	eventually.True(t, "stable groups with committed offsets", func() bool {
		return stable() && !slices.ContainsFunc(names, func(name string) bool { return !committed(name) })
	})
}
