//go:build linux && oracle

package power

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// unwritable is the text that the disk fails to write.
const unwritable = "unwritable"

// After a failed write, Linux keeps the pages in its cache and marks them clean. A restarted broker can read them, but
// no fsync writes them. Each case fails a write of several pages, because the next append dirties the last one again.
func TestFailedWrites(t *testing.T) {
	for name, test := range map[string]func(context.Context, *run, cluster){
		"metadata": failMetadataWrite,
		"records":  failRecordWrite,
	} {
		for _, fileSystem := range fileSystems {
			t.Run(name+"/"+string(fileSystem), func(t *testing.T) {
				t.Parallel()
				r, c := results.newRow(t).newRun(t), newCluster(t, fileSystem, 1)
				must.Succeed(t, c.start(t))
				c.createTopics(t, true)
				ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
				defer cancel()
				test(ctx, r, c)
				c.shutDown(r)
				c.verify(r)
			})
		}
	}
}

// failAndRestart sends a request whose write fails, and restarts the broker on the same mount. It returns the result of
// the request, which the client may have retried.
func failAndRestart(r *run, c cluster, request func() error) error {
	n, result := c[0], make(chan error, 1)
	n.disk.FailWrites(unwritable)
	go func() { result <- request() }()
	eventually.True(r, "a failed write", func() bool { return n.disk.FailedWrites() > 0 })
	n.process.Stop(r)
	n.disk.FailWrites("")
	c.restart(r)
	return <-result
}

func failMetadataWrite(ctx context.Context, r *run, c cluster) {
	admin := kadm.NewClient(c.client(ctx))
	create := func(topic string, partitions int32) error {
		_, err := admin.CreateTopic(ctx, partitions, -1, nil, topic)
		return err
	}
	// The topic may or may not exist after the restart. If it does, it must stay.
	r.Log("the result of CreateTopics:", failAndRestart(r, c, func() error { return create(unwritable, 100) }))
	must.Succeed(r, create("later", 1))
	before, err := kadm.NewClient(c.client(ctx)).ListTopics(ctx)
	must.Succeed(r, err)

	c.shutDown(r)
	c.restart(r)
	after, err := kadm.NewClient(c.client(ctx)).ListTopics(ctx)
	must.Succeed(r, err)
	for name, topic := range before {
		requireSurvival(r, "topic "+name, after[name].ID == topic.ID && len(after[name].Partitions) == len(topic.Partitions))
	}
	c.resume(r)
}

func failRecordWrite(ctx context.Context, r *run, c cluster) {
	client, p := c.client(ctx), partition{events, 0}
	produce := func(key string) error {
		record := p.record(key, 0)
		record.Value = []byte(strings.Repeat(key, 20_000/len(key)))
		return client.ProduceSync(ctx, record).FirstErr()
	}
	must.Succeed(r, produce("earlier"))
	must.Succeed(r, failAndRestart(r, c, func() error { return produce(unwritable) }))
	must.Succeed(r, produce("later"))

	c.shutDown(r)
	c.restart(r)
	if delivered := c.resume(r); delivered != nil {
		for _, key := range []string{"earlier", unwritable, "later"} {
			copies := delivered[recordID{p, key}]
			requireSurvival(r, "record "+key, copies > 0)
			if copies > 1 {
				r.failf("duplicate", "record %s", key)
			}
		}
	}
}

func requireSurvival(r *run, what string, survived bool) {
	r.row.acknowledged++
	if !survived {
		r.row.lost++
		r.failf("acknowledged write lost", "%s", what)
	}
}
