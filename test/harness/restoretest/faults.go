package restoretest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
)

// FillOld creates a topic whose records are so old that a broker forgets their producer at its next check. Each
// partition gets that many batches of three records, which are compressed with LZ4 and too large to be merged.
func (f *Fixture) FillOld(topic string, partitions int32, batches int, configs ...string) (records []*kgo.Record) {
	f.Create(topic, partitions, append(configs, "retention.ms=-1")...)
	c := f.Client(kgo.ManualFlushing(), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.Lz4Compression()))
	for batch := range batches {
		for i := range 3 * partitions {
			c.Produce(f.T.Context(), &kgo.Record{Topic: topic, Partition: i % partitions, Key: fmt.Append(nil, batch, i),
				Value: make([]byte, 400), Timestamp: time.Now().Add(-72 * time.Hour)}, nil)
		}
		must.Succeed(f.T, c.Flush(f.T.Context()))
	}
	if records = f.Read(topic); len(records) != 3*batches*int(partitions) {
		f.T.Fatalf("topic %s has %d records", topic, len(records))
	}
	return records
}

// RestoreTwiceAtOnce starts two runs at the same time. Either may stop, but neither may write a record twice.
func (f *Fixture) RestoreTwiceAtOnce(rounds int) {
	want := f.FillOld("twice", 2, 20)
	f.BackUp()
	for round := range rounds {
		name := fmt.Sprint("twice", round)
		f.Create(name, 2, "retention.ms=-1")
		flags := "--topic twice --apply --as " + name
		var runs sync.WaitGroup
		for range 2 {
			runs.Go(func() {
				out, status := f.TryRestore(flags)
				if status != 0 && !strings.Contains(out, "another run") {
					f.T.Errorf("status %d:\n%s", status, out)
				}
			})
		}
		runs.Wait()
		f.Restore(0, flags)
		f.ExpectRecords(f.Read(name), want)
	}
}

// RestoreAfterLoss kills the broker during a restore, and again after it, and each time removes the second half of a
// partition, as a power loss can. The batches must still be those of the source.
func (f *Fixture) RestoreAfterLoss(n *node.Node) {
	want := f.FillOld("ledger", 2, 150)
	f.Commit("audit", "ledger", 450, 7)
	f.BackUp()
	logOf := func(topic string) string { return filepath.Join(n.Dir(), topic+"-0", "00000000000000000000.log") }
	loseHalf := func() {
		n.Kill(f.T)
		must.Succeed(f.T, os.Truncate(logOf("copy"), must.Value(os.Stat(logOf("copy"))).Size()/2))
		n.Start(f.T)
		f.Admin = kadm.NewClient(f.Client())
	}
	const flags = "--topic ledger --as copy --group audit --apply --timeout 3m"
	var run sync.WaitGroup
	run.Go(func() {
		out, _ := f.TryRestore(flags)
		f.T.Log(out)
	})
	eventually.True(f.T, "the first records", func() bool {
		info, err := os.Stat(logOf("copy"))
		return err == nil && info.Size() > 0
	})
	loseHalf()
	run.Wait()
	f.Restore(0, flags)
	f.ExpectRecords(f.Read("copy"), want)
	loseHalf()
	f.Restore(0, flags, "has lost records that an earlier run had restored")
	f.ExpectRecords(f.Read("copy"), want)
	f.ExpectOffsets("audit", "copy", 450, 7)
	if !bytes.Equal(bodies(logOf("copy")), bodies(logOf("ledger"))) {
		f.T.Error("the batches differ from those of the source")
	}
}

func bodies(segment string) (all []byte) {
	for rest := must.Value(os.ReadFile(segment)); len(rest) > 0; {
		b := must.Value(record.ParseBatch(rest))
		all = append(all, b.Body()...)
		rest = rest[len(b):]
	}
	return all
}
