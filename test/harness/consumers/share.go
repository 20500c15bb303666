package consumers

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

// JoinShare starts a member of a share group that accepts every record of the topic.
func (w *Workload) JoinShare(group string) {
	w.t.Helper()
	must.Succeed(w.t, ledger.Dial(w.t, w.Node.Addr).SetConfigs(w.t, kmsg.ConfigResourceTypeGroupConfig, group,
		"share.auto.offset.reset", "earliest"))
	c := &Member{done: make(chan struct{}), client: w.Node.Client(w.t, kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.RetryTimeout(5*time.Second))}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	go func() {
		defer close(c.done)
		for ctx.Err() == nil {
			w.note(group, c.client.PollFetches(ctx)) // the next poll accepts them
		}
	}()
	w.t.Cleanup(c.Leave)
}

// AwaitAccepted waits until a share group has read all that was sent, and the broker has stored that.
func (w *Workload) AwaitAccepted(group string) {
	w.t.Helper()
	eventually.NoError(w.t, func() error {
		w.mu.Lock()
		missing, finished := w.sent-len(w.read[group]), 0
		w.mu.Unlock()
		groups, _ := w.admin.DescribeShareGroupOffsets(w.t.Context(), group)
		groups[group].Offsets.Each(func(o kadm.ShareOffset) {
			if o.Err == nil && o.Lag == 0 {
				finished++
			}
		})
		if missing == 0 && finished == partitions {
			return nil
		}
		return fmt.Errorf("share group %s: %d records not read, %d partitions without lag", group, missing, finished)
	})
}
