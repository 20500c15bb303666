//go:build oracle

package soak

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

const (
	remoteCacheBytes = 16 << 20 // the minimum of tidemark.remote.cache.bytes

	archiveTopic       = "archive"
	archiveRecordBytes = 128 << 10
	archiveRecords     = remoteCacheBytes/archiveRecordBytes + 1 // per partition
)

// createArchive gives each node a partition that is larger than its remote cache, and that has only remote records.
func (w *workload) createArchive(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*proc.Timeout)
	defer cancel()
	partitions := int32(len(w.nodes))
	configs := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("2000")}
	must.Succeed(t, errOf(w.admin.CreateTopic(ctx, partitions, 1, configs, archiveTopic)))
	p := w.connect(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerBatchMaxBytes(2*archiveRecordBytes))
	defer p.Close()
	all := records(archiveTopic, "", len(w.nodes)*archiveRecords, archiveRecordBytes)
	must.Succeed(t, p.ProduceSync(ctx, all...).FirstErr())
	eventually.NoError(t, func() error {
		starts, err := w.admin.ListLocalLogStartOffsets(ctx, archiveTopic)
		if err != nil {
			return err
		}
		for i := range partitions {
			if start := starts[archiveTopic][i]; start.Offset != archiveRecords {
				return fmt.Errorf("the local log start offset is %+v, want %d", start, archiveRecords)
			}
		}
		return nil
	})
}

// fillRemoteCaches gives the remote caches the same content before each measurement. They keep the blocks of deleted
// segments until they are full, which would look like a leak in the heap.
func (w *workload) fillRemoteCaches(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	consumer := w.connect(kgo.ConsumeTopics(archiveTopic))
	defer consumer.Close()
	for left := len(w.nodes) * archiveRecords; left > 0; left -= consumer.PollFetches(ctx).NumRecords() {
		if ctx.Err() != nil {
			t.Fatalf("%d records of the topic %s were not read", left, archiveTopic)
		}
	}
}
