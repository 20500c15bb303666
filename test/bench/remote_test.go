//go:build linux && (oracle || long)

package bench

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var samplesFlag = flag.Int("samples", 20, "cold lookups in each remote log")

// probe is a row of the table of requests: something that a client does to a remote segment that no cache knows.
type probe struct {
	shape
	// few says that a tenth of the samples must do, because each downloads much.
	few bool
	// fetches is the number of fetches of 1 MiB in a row, or 0 for a timestamp lookup.
	fetches int

	// These are set when the log is in the bucket. Each sample has its own partition.
	log     *shapedLog
	topic   string
	samples int
}

// fourKiB records make a batch just long enough to get an index entry, so the indexes are as large as they can be.
const fourKiB, sixteenKiB = 21, 84

var probes = []probe{
	{shape: shape{name: "batches of 16 KiB, steady rate", records: sixteenKiB}},
	{shape: shape{name: "batches of 4 KiB, 1 000 bursts with pauses", records: fourKiB, skew: bursts(1000)}},
	{shape: shape{name: "the same with 100 bursts", records: fourKiB, skew: bursts(100)}},
	{shape: shape{name: "the same with 10 bursts", records: fourKiB, skew: bursts(10)}},
	{shape: shape{name: "rising timestamps"}},
	{shape: shape{name: "batches up to 5 minutes late", skew: late}},
	{shape: shape{name: "fast clock", skew: fastClock}},
	{shape: shape{name: "replay", skew: replay}, few: true},
	{shape: shape{name: "first batch 59 minutes ahead", skew: firstAhead}, few: true},
	{shape: shape{name: "`index.interval.bytes` of 1 MiB", indexBytes: 1 << 20}},
	{shape: shape{name: "zstd batches of 110 KB", zstd: true}},
	{shape: shape{name: "first fetch of 1 MiB", records: sixteenKiB}, fetches: 1},
	{shape: shape{name: "64 fetches of 1 MiB in a row", records: sixteenKiB}, fetches: 64, few: true},
}

// BenchmarkRemote counts what reads of tiered storage ask of the store, and measures their pace and their memory.
//
//	make bench-kafka ONLY=Remote
//	make bench-kafka ONLY=Remote BENCHFLAGS="-cases 'remote requests' -rows bursts -sizes 100 -samples 10"
func BenchmarkRemote(b *testing.B) {
	s := newSession(b)
	parent, err := workDir(true)
	s.check(err)
	b.Cleanup(func() { s.check(os.RemoveAll(parent)) })
	type part struct {
		name    string
		takes   time.Duration
		measure func(dir string) string
	}
	parts := slices.DeleteFunc([]part{
		{"remote requests", 5 * time.Minute, s.remoteRequests}, {"remote catalog", time.Minute, s.remoteCatalog},
		{"remote link", time.Minute, s.remoteLink}, {"remote memory", time.Minute, s.remoteMemory},
		{"remote reset", time.Minute, s.remoteReset},
	}, func(p part) bool { return !s.wants(p.name) })
	for _, p := range parts {
		s.steps, s.planned = s.steps+1, s.planned+p.takes
	}
	for _, p := range parts {
		s.step++
		s.say("%s", p.name)
		dir := filepath.Join(parent, fmt.Sprint(s.step))
		s.check(os.Mkdir(dir, 0o755))
		s.isolate(p.name, func() { s.publish(strings.ReplaceAll(p.name, " ", "-"), p.measure(dir)) })
		s.check(os.RemoveAll(dir))
		s.done += p.takes
	}
}

// remoteRequests gives each broker in turn the same objects, and sends it the same requests.
func (s *session) remoteRequests(dir string) string {
	expression, err := regexp.Compile(*rowsFlag)
	s.check(err)
	rows := slices.DeleteFunc(slices.Clone(probes), func(p probe) bool { return !expression.MatchString(p.name) })
	if len(rows) == 0 || *samplesFlag < 1 {
		s.b.Fatalf("-rows %q and -samples %d leave nothing to ask of remote segments", *rowsFlag, *samplesFlag)
	}
	bucket := s.newShelf(dir)
	for i := range rows {
		p := &rows[i]
		s.say("remote requests: write %s", p.name)
		p.topic, p.samples = fmt.Sprint("probe", i), *samplesFlag
		if p.few {
			p.samples = (p.samples + 9) / 10
		}
		p.log = bucket.fill(p.shape, slices.Max(s.logSizes()), p.topic, p.samples)
	}
	head, lines := "| requests; MB |", make([]string, len(rows))
	for _, start := range []func(*shelf) *counted{s.plainKafka, s.cachingKafka, s.countedTidemark} {
		broker := start(bucket)
		head += " " + broker.name + " |"
		for i, p := range rows {
			s.say("remote requests: %s, %s", broker.name, p.name)
			lines[i] += " " + s.sample(broker, p).String() + " |"
		}
		broker.process.Kill(s.b)
	}
	table := head + "\n|---|---:|---:|---:|\n"
	for i, p := range rows {
		table += "| " + p.name + " |" + lines[i] + "\n"
	}
	return table
}

func (s *session) sample(broker *counted, p probe) (all downloads) {
	quiet := 30 * time.Millisecond
	if p.fetches > 1 {
		quiet = time.Second // the read-ahead goes on after the last response
	}
	before := s.settled(broker, time.Second)
	for i := range p.samples {
		if err := s.askCold(broker.addr, p, int32(i)); err != nil {
			s.b.Fatalf("%s, %s: %v", broker.name, p.name, err)
		}
		after := s.settled(broker, quiet)
		all, before = append(all, download{after.requests - before.requests, after.bytes - before.bytes}), after
	}
	return all
}

// askCold asks one partition, and checks the response. The samples cover the log evenly, in turn by its records and by
// its time. A broker that has not loaded the partition yet returns an error without a download.
func (s *session) askCold(addr string, p probe, partition int32) error {
	_, share := math.Modf(0.5 + float64(partition)*math.Phi)
	offset := int64(share * float64(p.log.end))
	if p.fetches > 0 {
		_, err := s.fetchInOrder(addr, p.topic, partition, offset/2, p.log.end, p.fetches)
		return err
	}
	at := p.log.timeFrom(offset)
	if partition%2 == 1 {
		at = base + int64(share*float64(p.log.latest()-base))
	}
	r := listOffsetsRequest(p.topic, at)
	r.Topics[0].Partitions[0].Partition = partition
	var got int64
	err := insist(s.ctx, addr, func(w *wire) (err error) {
		if err = errors.Join(w.allow(ioTimeout), w.send(appendFrame(nil, r))); err == nil {
			got, err = w.lookedUp()
		}
		return err
	})
	if want := p.log.answer(at); err == nil && got != want {
		return fmt.Errorf("lookup of %d: offset %d, want %d", at, got, want)
	}
	return err
}

// fetchInOrder fetches 1 MiB at a time from an offset on, until it has records from so many fetches or comes to end.
func (s *session) fetchInOrder(addr, topic string, partition int32, offset, end int64, fetches int,
) (bytes int64, err error) {
	err = insist(s.ctx, addr, func(w *wire) error {
		for fetches > 0 && offset < end {
			w.out = appendFrame(w.out[:0], fetchRequest(topic, partition, offset, 500, 1<<20))
			if err := errors.Join(s.ctx.Err(), w.allow(ioTimeout), w.send(w.out)); err != nil {
				return err
			}
			size, next, err := w.fetched(offset)
			if err != nil {
				return err
			}
			if size == 0 {
				return fmt.Errorf("%s-%d has no records at offset %d", topic, partition, offset)
			}
			bytes, offset, fetches = bytes+int64(size), next, fetches-1
		}
		return nil
	})
	return bytes, err
}
