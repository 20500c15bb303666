package damage

import (
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/vfs"
)

// topic is the name under which every case's directory is served.
const topic = "damaged"

// template makes a data directory with the case's topic in it, empty, and stops cleanly.
func template(t *testing.T, c golden.Case) string {
	t.Helper()
	b := node.NewStandalone(t, node.InProcess{})
	b.Start(t)
	var configs []string
	for _, key := range slices.Sorted(maps.Keys(c.Info.TopicConfig)) {
		configs = append(configs, key, c.Info.TopicConfig[key])
	}
	ledger.Dial(t, b.Addr).CreateTopic(t, topic, 1, configs...)
	b.Stop(t)
	return b.Dir()
}

// place copies the template and puts the case's directory into it, as it was given to Kafka: under the recovery point
// and with or without the clean marker.
func place(t *testing.T, template string, c golden.Case) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "data")
	must.Succeed(t, os.CopyFS(dir, os.DirFS(template)))
	folder := filepath.Join(dir, topic+"-0")
	id := readFile(t, filepath.Join(folder, checkpoint.PartitionMetadataFile))
	must.Succeed(t, os.RemoveAll(folder))
	must.Succeed(t, os.Rename(c.CopyDir(t, golden.Before), folder))
	must.Succeed(t, os.WriteFile(filepath.Join(folder, checkpoint.PartitionMetadataFile), id, 0o644))
	points := checkpoint.Offsets{}
	if p := *c.Info.RecoveryPoint; p > 0 {
		points[kafka.TopicPartition{Topic: topic}] = p
	}
	must.Succeed(t, checkpoint.WriteOffsets(vfs.OS(), filepath.Join(dir, checkpoint.RecoveryPointFile), points))
	if !*c.Info.CleanShutdown {
		must.Succeed(t, os.Remove(filepath.Join(dir, checkpoint.CleanShutdownFile)))
	}
	return dir
}

// reader reads a partition past its corrupt places.
type reader struct {
	t      *testing.T
	client *ledger.Client
	bad    []string // what no server may do
}

// read reads from the start to the end, and gives the records of intact batches by offset. A fetch that ends before
// corruption, or reports it, is asked again one offset further on.
func (r *reader) read(isolation int8) map[int64]ledger.Record {
	out := make(map[int64]ledger.Record)
	aborted := make(map[int64][]int64)
	first := r.client.FetchOne(r.t, topic, 0, 1<<40, 1<<20, isolation)
	if first.ErrorCode != kerr.OffsetOutOfRange.Code {
		r.bad = append(r.bad, fmt.Sprintf("fetch far behind the end: error %d", first.ErrorCode))
	}
	for offset := int64(0); ; {
		got := r.client.FetchOne(r.t, topic, 0, offset, 1<<20, isolation)
		switch got.ErrorCode {
		case 0:
		case kerr.CorruptMessage.Code:
			offset++
			continue
		default:
			r.bad = append(r.bad, fmt.Sprintf("fetch at %d: error %d", offset, got.ErrorCode))
			return out
		}
		end := got.HighWatermark
		if isolation == 1 {
			end = got.LastStableOffset
		}
		if offset >= end {
			return out
		}
		next := r.batches(got, offset, isolation, aborted, out)
		if next <= offset {
			next = offset + 1
			r.bad = append(r.bad, fmt.Sprintf("fetch at %d, below the end %d: nothing and no error", offset, end))
		}
		offset = next
	}
}

// batches takes the whole batches of a response and returns the offset after them.
func (r *reader) batches(got kmsg.FetchResponseTopicPartition, offset int64, isolation int8,
	aborted map[int64][]int64, out map[int64]ledger.Record) (next int64) {
	for _, a := range got.AbortedTransactions {
		if !slices.Contains(aborted[a.ProducerID], a.FirstOffset) {
			aborted[a.ProducerID] = append(aborted[a.ProducerID], a.FirstOffset)
		}
	}
	for rest := got.RecordBatches; len(rest) > 0; {
		h, entry, after, err := record.NextEntry(rest)
		if err != nil {
			return next // cut by the size limit, or no batch: then the next fetch is at it
		}
		rest = after
		if !record.ValidCRC(entry) {
			r.bad = append(r.bad, fmt.Sprintf("a damaged batch was served, at offset %d", h.BaseOffset))
			return next
		}
		next = h.NextOffset()
		if h.LastOffset < offset || isolation == 1 && r.hidden(h, entry, aborted) {
			continue
		}
		for _, rec := range decode(r.t, entry) {
			if rec.Offset >= offset && !rec.Control {
				out[rec.Offset] = rec
			}
		}
	}
	return next
}

// hidden does what a read_committed consumer does: data of a producer is dropped from the first offset of an aborted
// transaction on, up to its abort marker.
func (r *reader) hidden(h record.Header, entry []byte, aborted map[int64][]int64) bool {
	firsts := aborted[h.ProducerID]
	if h.IsControl() {
		if isAbort(batch{records: decode(r.t, entry)}) {
			aborted[h.ProducerID] = slices.DeleteFunc(firsts, func(o int64) bool { return o <= h.BaseOffset })
		}
		return true
	}
	return h.IsTransactional() && slices.ContainsFunc(firsts, func(o int64) bool { return o <= h.LastOffset })
}

// tidemarkVerdict serves the directory placed in dir and checks the responses, and once more after an append and a
// restart.
func tidemarkVerdict(t *testing.T, dir string, tr *truth) verdict {
	t.Helper()
	before := folderBytes(t, filepath.Join(dir, topic+"-0"))
	b := node.NewStandalone(t, node.InProcess{}, map[string]string{"log.dirs": dir})
	if b.TryStart(t) != nil {
		return refused
	}
	first := checkBroker(t, b, tr)
	appended := appendOne(t, b, tr)
	b.Stop(t)
	first.readable = join(first.readable, destroyed(before, folderBytes(t, filepath.Join(dir, topic+"-0"))))
	if b.TryStart(t) != nil {
		first.starts = "not again"
		return first
	}
	defer b.Stop(t)
	second := checkBroker(t, b, tr)
	first.readable = join(first.readable, again(first.readable, second.readable), appended, readable(t, b, tr))
	first.lookups = join(first.lookups, again(first.lookups, second.lookups))
	first.committed = join(first.committed, again(first.committed, second.committed))
	return first
}

func join(parts ...string) string {
	parts = slices.DeleteFunc(parts, func(s string) bool { return s == "" })
	return strings.Join(parts, "; ")
}

// again says what the second start changed.
func again(first, second string) string {
	if first == second || second == "" {
		return ""
	}
	return "after a restart " + second
}

// checkBroker compares all responses with the truth.
func checkBroker(t *testing.T, b *node.Node, tr *truth) verdict {
	t.Helper()
	c := ledger.Dial(t, b.Addr)
	c.AwaitLeaders(t, topic, 1)
	var v verdict
	r := &reader{t: t, client: c}
	all := r.read(0)
	lost, wrong := 0, 0
	for _, want := range tr.book.Read(false) {
		got, ok := all[want.Offset]
		if !ok {
			lost++
		} else if got.Timestamp != want.Timestamp || string(got.Key) != string(want.Key) ||
			string(got.Value) != string(want.Value) {
			wrong++
		}
	}
	n := len(tr.book.Read(false))
	v.readable = join(share("lost", lost, n), share("changed", wrong, n), strings.Join(r.bad, ", "))
	r.bad = nil
	committed := make(map[int64]bool)
	for offset := range r.read(1) {
		committed[offset] = true
	}
	v.committed = join(checkCommitted(tr, committed), strings.Join(r.bad, ", "))
	v.lookups = checkLookups(t, c, tr, firstHole(t, b))
	return v
}

// firstHole returns the lowest offset that the broker has marked as missing, or math.MaxInt64.
func firstHole(t *testing.T, b *node.Node) int64 {
	first := int64(math.MaxInt64)
	for name := range folderBytes(t, filepath.Join(b.Dir(), topic+"-0")) {
		if offset, isMarker := layout.ParseHoleMarker(name); isMarker {
			first = min(first, offset)
		}
	}
	return first
}

// checkLookups asks for every timestamp of every record of the intact log, and those beside them. A lookup must fail if
// the true answer may be in a hole, because a consumer would otherwise skip the missing records.
func checkLookups(t *testing.T, c *ledger.Client, tr *truth, hole int64) string {
	t.Helper()
	wrong, example := 0, ""
	times := tr.times()
	for _, isolation := range []int8{0, 1} {
		for _, ts := range times {
			got, code := c.ForTime(t, topic, 0, ts, isolation)
			want := tr.book.ForTime(ts).Offset
			mayBeMissing := hole != math.MaxInt64 &&
				(ts == -3 || want < 0 || want > hole || isolation == 1 && want >= tr.stable)
			if code == 0 && got.Offset <= hole && tr.answers(ts, isolation, got) ||
				code == kerr.KafkaStorageError.Code && mayBeMissing {
				continue
			}
			wrong++
			if example == "" {
				example = fmt.Sprintf("time %d, isolation %d: %+v (error %d), want %+v below %d", ts, isolation, got, code,
					tr.book.ForTime(ts), tr.stable)
			}
		}
	}
	if wrong > 0 {
		t.Logf("lookups: %s", example)
	}
	return share("wrong", wrong, 2*len(times))
}

func (tr *truth) times() []int64 {
	out := []int64{-3, 0}
	for _, r := range tr.book.Records {
		out = append(out, r.Timestamp-1, r.Timestamp, r.Timestamp+1)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// marker is the value of the record that is appended to every corrupt log.
const marker = "appended behind the damage"

// appendOne appends a record, which must land after everything intact.
func appendOne(t *testing.T, b *node.Node, tr *truth) string {
	t.Helper()
	batch := ledger.Batch{ProducerID: -1, Records: []ledger.Record{{Timestamp: 1, Value: []byte(marker)}}}
	encoded, err := batch.Encode()
	must.Succeed(t, err)
	got, err := ledger.Dial(t, b.Addr).Produce(topic, 0, encoded)
	if err != nil || got.Err() != nil {
		return fmt.Sprintf("append refused: %v %v", err, got.Err())
	}
	if got.Base < tr.book.End {
		return fmt.Sprintf("append at offset %d, which is taken", got.Base)
	}
	return ""
}

// readable reports whether the appended record can be read.
func readable(t *testing.T, b *node.Node, tr *truth) string {
	t.Helper()
	r := &reader{t: t, client: ledger.Dial(t, b.Addr)}
	for offset, rec := range r.read(0) {
		if offset >= tr.book.End && string(rec.Value) == marker {
			return ""
		}
	}
	return "appended record lost"
}

// folderBytes reads the files of a directory.
func folderBytes(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must.Succeed(t, err)
	out := make(map[string][]byte)
	for _, e := range entries {
		out[e.Name()] = readFile(t, filepath.Join(dir, e.Name()))
	}
	return out
}

// destroyed names the logs whose bytes are lost, except for zeros at their end and for what a completed replacement
// replaced.
func destroyed(before, after map[string][]byte) string {
	var gone []string
	for name, was := range before {
		if strings.HasSuffix(name, ".swap") {
			return ""
		}
		if !strings.HasSuffix(name, ".log") {
			continue
		}
		now := after[name]
		same := 0
		for same < min(len(was), len(now)) && was[same] == now[same] {
			same++
		}
		rest := strings.TrimRight(string(was[same:]), "\x00")
		found := rest == ""
		for _, content := range after {
			found = found || strings.Contains(string(content), rest)
		}
		if !found {
			gone = append(gone, name)
		}
	}
	if len(gone) == 0 {
		return ""
	}
	slices.Sort(gone)
	return "bytes destroyed of " + strings.Join(gone, ", ")
}
