//go:build oracle

package groups

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
)

// joinShare starts a member of a share group that accepts every record of the topic.
func (w *world) joinShare(group string) {
	w.t.Helper()
	request := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}}}}}
	answer, err := request.RequestWith(w.t.Context(), w.client)
	if err == nil {
		err = kerr.ErrorForCode(answer.Resources[0].ErrorCode)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	c := &consumer{done: make(chan struct{})}
	if c.client, err = kgo.NewClient(kgo.SeedBrokers(w.addr), kgo.ShareGroup(group), kgo.ConsumeTopics(topic),
		kgo.FetchMaxWait(500*time.Millisecond), kgo.RetryTimeout(5*time.Second)); err != nil {
		w.t.Fatal(err)
	}
	var ctx context.Context
	ctx, c.stop = context.WithCancel(context.Background())
	go func() {
		defer close(c.done)
		for ctx.Err() == nil {
			w.note(group, c.client.PollFetches(ctx)) // the next poll accepts them
		}
	}()
	w.t.Cleanup(c.leave)
}

// waitShare waits until a share group has read all that was sent, and the broker has stored that.
func (w *world) waitShare(group string) {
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
