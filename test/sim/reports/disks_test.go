//go:build synctests

package reports

import (
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

const (
	roomyDisk = 200 << 30
	smallDisk = 32 << 20
	mebibyte  = "1048576"
	fullDisk  = `full|% used|free`
)

// sizedDisk reports a capacity, of which the segments of a log directory use a part.
type sizedDisk struct {
	vfs.FS
	capacity int64
}

func (d sizedDisk) TotalBytes(string) (int64, bool, error) { return d.capacity, true, nil }

func (d sizedDisk) FreeBytes(dir string) (int64, bool, error) {
	return d.capacity - d.used(dir), true, nil
}

func (d sizedDisk) used(dir string) (size int64) {
	entries, _ := d.ReadDir(dir) // a directory that has just been removed uses nothing
	for _, e := range entries {
		if e.IsDir() {
			size += d.used(filepath.Join(dir, e.Name()))
		} else if filepath.Ext(e.Name()) == ".log" {
			size += must.Value(e.Info()).Size()
		}
	}
	return size
}

// fill writes to the topics in turn, until 97 % of the disk are used.
func (n *server) fill(t *testing.T, topics ...string) {
	for i := 0; ; i++ {
		var described *kmsg.DescribeLogDirsResponse
		eventually.NoError(t, func() (err error) {
			described, err = kmsg.NewPtrDescribeLogDirsRequest().RequestWith(t.Context(), n.client.SeedBrokers()[0])
			return err
		})
		if dir := described.Dirs[0]; dir.UsableBytes < dir.TotalBytes*3/100 {
			return
		}
		n.write(t, records{topic: topics[i%len(topics)], count: 16, size: 15 << 10})
	}
}

// https://github.com/getsentry/self-hosted/issues/3258
// The disk fills although log.retention.bytes is below its size, because that limit holds for each partition.
func TestLimitPerPartition(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, smallDisk, "log.retention.bytes=25165824", "log.segment.bytes="+mebibyte)
		for _, topic := range []string{"replays", "events", "outcomes"} {
			n.createTopic(t, topic, 1)
		}
		n.fill(t, "replays", "events", "replays", "outcomes")
		check(t, n, report{name: "fills the disk", about: aboutTopic("replays"),
			facts: []string{fullDisk, "replays", `retention\.bytes`}})
	})
}

// https://github.com/getsentry/self-hosted/issues/3691
// The disk fills, because new limits never reached the broker: it keeps a day of records, whatever their size.
func TestLimitsNotInEffect(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, smallDisk, "log.retention.hours=24")
		n.createTopic(t, "spans", 1)
		n.createTopic(t, "outcomes", 1)
		n.write(t, records{topic: "outcomes", count: 20})
		n.fill(t, "spans")
		check(t, n, report{name: "fill the disk", facts: []string{fullDisk, "spans", "retention"}})
	})
}

// TestGrowth has logs that grow on a disk with room. No check of retention falls into the time of the test.
func TestGrowth(t *testing.T) {
	t.Parallel()
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		n := startBroker(t, nw, roomyDisk, "log.initial.task.delay.ms=1500000")
		check(t, n, defaultRetention(t, n), waitingForTheCheck(t, n), everNewKeys(t, n), frequentCommits(t, n))
	})
}

// https://github.com/sitewhere/sitewhere-k8s/issues/29
// Kafka's directory grows faster than the database behind it, because topics keep seven days by default.
func defaultRetention(t *testing.T, n *server) report {
	n.createTopic(t, "devices", 1)
	n.write(t, records{topic: "devices", count: 1024, size: 15 << 10})
	return report{name: "default retention", facts: []string{"devices", `retention|7 ?d`}}
}

// https://github.com/karafka/karafka/issues/2452
// Records outlive a retention.ms of one second, because the broker looks for expired segments only now and then.
func waitingForTheCheck(t *testing.T, n *server) report {
	n.createTopic(t, "upserts", 1, "retention.ms=1000")
	n.write(t, records{topic: "upserts", count: 5, age: 2 * time.Minute})
	return report{name: "waiting for the check", about: aboutTopic("upserts"),
		facts: []string{"upserts", `check\.interval|next check`}}
}

// https://github.com/confluentinc/ksql/issues/9808
// A changelog grows past its retention.bytes, which a compacted topic ignores, and no key of it is ever overwritten.
func everNewKeys(t *testing.T, n *server) report {
	n.createTopic(t, "changelog", 1, "cleanup.policy=compact", "retention.bytes="+mebibyte, "segment.bytes="+mebibyte)
	n.write(t, records{topic: "changelog", count: 400, size: 15 << 10, age: time.Hour, key: strconv.Itoa})
	return report{name: "ever new keys", about: aboutTopic("changelog"),
		facts: []string{"changelog", "compact", `\bkeys\b`}}
}

// https://github.com/redpanda-data/kminion/issues/15
// One partition of __consumer_offsets is far larger than the others, because all commits of a busy group go there.
func frequentCommits(t *testing.T, n *server) report {
	partitions := make([]int32, 50)
	for i := range partitions {
		partitions[i] = int32(i)
	}
	n.createTopic(t, "traffic", len(partitions))
	m := n.join(t, "chatty", "traffic", partitions...)
	for range 500 {
		m.commit(t, 0)
	}
	m.stay(t, 0, 0)
	return report{name: "frequent commits", about: aboutTopic(offsetsTopic),
		facts: []string{offsetsTopic + `-\d`, "chatty"}}
}
