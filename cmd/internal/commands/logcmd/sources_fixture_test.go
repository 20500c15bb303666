package logcmd

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/tiertest"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

const searchEpoch = 1_700_000_000_000

// searchNode is a stopped node whose logs a test writes directly, so that a seed determines every batch.
type searchNode struct {
	*testing.T
	dir string
}

func newSearchNode(t *testing.T, partitions map[string]int32) searchNode {
	n := searchNode{t, t.TempDir()}
	b := n.start()
	for topic, count := range partitions {
		must.Succeed(t, b.CreateTopic(t.Context(), topic, count, map[string]string{"retention.ms": "-1"}))
	}
	must.Succeed(t, b.Close())
	return n
}

func (n searchNode) start() *tidemarktest.Broker {
	return tidemarktest.Start(n, tidemarktest.Options{Dir: n.dir,
		Config: map[string]string{"tidemark.key.index.topics": "orders,payments"}})
}

func (n searchNode) files(pattern string) []string {
	return must.Value(filepath.Glob(n.dir + "/" + pattern))
}

// upload copies the rolled segments to a new bucket, and returns the arguments that select it.
func (n searchNode) upload(layout tiertest.Layout, partitions ...kafka.TopicPartition) string {
	root, settings := n.TempDir(), layout.Settings(n, 16<<10)
	store := tiertest.Open(n, bucket.FileStore(vfs.OS(), root), settings)
	for _, tp := range partitions {
		tiertest.Upload(n, vfs.OS(), filepath.Join(n.dir, tp.String()), store)
	}
	var text []byte
	for key, value := range tiertest.Properties(settings) {
		text = fmt.Appendf(text, "%s=%s\n", key, value)
	}
	config := filepath.Join(n.TempDir(), "bucket.properties")
	mustWrite(n.T, config, text)
	return "--config " + config + " " + root
}

// searchLog writes a partition, and remembers the outcome of its transactions.
type searchLog struct {
	searchNode
	log      *commitlog.Log
	name     kafka.TopicPartition
	open     map[int64][]int64 // the base offsets in the open transaction of each producer
	aborted  map[int64]bool    // by base offset
	sequence map[int64]int32
}

func searchClock() time.Time { return time.UnixMilli(searchEpoch).Add(time.Hour) }

func (n searchNode) openLog(tp kafka.TopicPartition, segmentBytes int32) *searchLog {
	cfg, dir := commitlog.DefaultConfig(), filepath.Join(n.dir, tp.String())
	cfg.SegmentBytes, cfg.SegmentMs, cfg.KeyIndex = segmentBytes, math.MaxInt64, true
	cfg.CleanupPolicy = commitlog.CleanupCompact
	log := must.Value(commitlog.Open(commitlog.Options{FS: vfs.OS(), Dir: dir, Topic: tp.Topic,
		Partition: tp.Partition, TopicID: tiertest.PartitionOf(n, vfs.OS(), dir).TopicID, Config: cfg,
		Clock: searchClock, LastRun: recovery.LastRun{Clean: true}}))
	return &searchLog{n, log, tp, map[int64][]int64{}, map[int64]bool{}, map[int64]int32{}}
}

// options makes the batch transactional unless producer is 0.
func (l *searchLog) options(producer int64) record.BuilderOptions {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = l.log.EndOffset(), 0
	if producer > 0 {
		o.ProducerID, o.ProducerEpoch, o.Transactional = producer, 0, true
	}
	return o
}

func (l *searchLog) append(producer int64, codec record.Codec, records ...record.Record) {
	o := l.options(producer)
	o.Codec = codec
	if producer > 0 {
		o.BaseSequence, l.open[producer] = l.sequence[producer], append(l.open[producer], o.BaseOffset)
		l.sequence[producer] += int32(len(records))
	}
	b := record.NewBuilder(o)
	for _, r := range records {
		must.Succeed(l, b.Append(r.Timestamp, r.Key, r.Value, nil))
	}
	must.Value(l.log.AppendAsFollower(b.Bytes()))
}

func (l *searchLog) endTransaction(producer int64, commit bool) {
	for _, offset := range l.open[producer] {
		l.aborted[offset] = !commit
	}
	delete(l.open, producer)
	marker := must.Value(record.EndTxnMarker(l.options(producer), searchEpoch, record.EndTxn{Commit: commit}))
	must.Value(l.log.AppendAsFollower(marker))
	l.log.UpdateHighWatermark(l.log.EndOffset())
}

// rollAndIndex leaves an empty active segment, so that a bucket can hold all records.
func (l *searchLog) rollAndIndex() {
	must.Succeed(l, l.log.Roll())
	l.log.UpdateHighWatermark(l.log.EndOffset())
	must.Succeed(l, new(keyindexer.Indexer).Build(l.Context(), l.log, nil))
}

func (l *searchLog) compact() {
	config := cleaner.DefaultConfig()
	config.DedupeBufferBytes = 2 << 20
	c := cleaner.New(cleaner.Options{FS: vfs.OS(), Config: config, Clock: searchClock,
		Sleep: func(ctx context.Context, _ time.Duration) error { return ctx.Err() },
		Logs:  func() []cleaner.Partition { return []cleaner.Partition{{Name: l.name, Log: l.log, Dir: l.dir}} }})
	if !c.Pass(l.Context()) {
		l.Fatalf("%v was not compacted", l.name)
	}
}

// confusableKeys are frequent, and some of them are notations of others.
var confusableKeys = [][]byte{nil, {}, []byte("hot"), []byte("0x686f74"), {0, 0xc8}, []byte("0x00c8"), []byte("AMg=")}

func (l *searchLog) appendRandom(rng *rand.Rand, batches int) {
	for range batches {
		records := make([]record.Record, 1+rng.IntN(6))
		for i := range records {
			r := &records[i]
			r.Key, r.Timestamp = fmt.Append(nil, "order-", rng.IntN(600)), searchEpoch+l.log.EndOffset()+rng.Int64N(9)
			if rng.IntN(8) == 0 {
				r.Key = confusableKeys[rng.IntN(len(confusableKeys))]
			}
			if rng.IntN(150) == 0 {
				r.Timestamp = []int64{-1, searchEpoch + rng.Int64N(2000)}[min(rng.IntN(5), 1)]
			}
			if rng.IntN(10) > 0 {
				r.Value = fmt.Appendf(nil, "%0*d", rng.IntN(900), rng.IntN(1000))
			}
		}
		producer := max(rng.Int64N(6)-2, 0)
		l.append(producer, []record.Codec{record.None, record.None, record.None, record.Snappy}[rng.IntN(4)], records...)
		if producer > 0 && rng.IntN(3) == 0 {
			l.endTransaction(producer, rng.IntN(3) > 0)
		}
	}
}

type scannedRecord struct {
	kafka.TopicPartition
	offset, timestamp int64
	key, value        string
	hasKey, committed bool
}

// closeAndScan decodes every batch of the files, without an index and without the code of the search.
func (l *searchLog) closeAndScan() (all []scannedRecord) {
	stable := l.log.EndOffset()
	for _, offsets := range l.open {
		stable = min(stable, offsets[0])
	}
	must.Succeed(l, l.log.Close())
	for _, name := range l.files(l.name.String() + "/*.log") {
		data := must.Value(os.ReadFile(name))
		for _, b := range offlinetest.Batches(data) {
			for r, err := range batchlog.Records(data[b.Pos:][:b.Header.SizeBytes], record.IterOptions{}) {
				must.Succeed(l, err)
				if !b.Header.IsControl() {
					all = append(all, scannedRecord{l.name, r.Offset, r.Timestamp, string(r.Key), string(r.Value), r.Key != nil,
						r.Offset < stable && !l.aborted[b.Header.BaseOffset]})
				}
			}
		}
	}
	return all
}

// corrupt changes about half of the files that match a pattern.
func (n searchNode) corrupt(rng *rand.Rand, pattern string) {
	var previous []byte
	if len(n.files(pattern)) == 0 {
		n.Fatalf("no file matches %s", pattern)
	}
	for _, name := range n.files(pattern) {
		data := must.Value(os.ReadFile(name))
		at := rng.IntN(len(data))
		switch rng.IntN(10) {
		case 0:
			must.Succeed(n, os.Remove(name))
			continue
		case 1:
			data = data[:at]
		case 2:
			data[at] ^= 1 << rng.IntN(8)
		case 3:
			clear(data[at/2 : at])
		case 4:
			data = previous
		}
		mustWrite(n.T, name, data)
		previous = data
	}
}
