//go:build linux && (oracle || long)

package bench

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	stores "tidemark/internal/storage/tier/remotestore"
	"tidemark/record"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

const bucketAddress = "s3://" + s3test.Bucket

// s3Store starts an S3 server in this process, which counts what it is asked.
func (s *session) s3Store() (*s3test.Server, *objects.Store) {
	server := s3test.Fake(s.b)
	b, err := stores.Bucket(vfs.OS(), tier.Settings{S3: server.Settings()})
	s.check(err)
	return server, tiertest.Open(s.b, b, tier.Settings{})
}

func during(server *s3test.Server, do func()) download {
	requests, bytes := server.Requests.Load(), server.Downloaded.Load()
	do()
	return download{server.Requests.Load() - requests, server.Downloaded.Load() - bytes}
}

// remoteCatalog counts the requests of "log find" in buckets of small segments.
func (s *session) remoteCatalog(string) string {
	table := "| `log find --time` in a bucket: requests; MB | without a catalog | with it |\n|---|---:|---:|\n"
	var first download
	for i, segments := range []int64{100, 10_000} {
		server, store := s.s3Store()
		id := tier.PartitionID{Topic: "t", TopicID: s.randomID()}
		c := catalog.Catalog{Partition: id, Epochs: firstEpoch, Partitions: 1}
		for offset := range segments {
			set, err := batch(1, 100, base+offset*minute, record.None)
			s.check(err)
			record.Batch(set).SetBaseOffset(offset)
			record.Batch(set).SetLeaderEpoch(0)
			seg := tier.Segment{Partition: id, StartOffset: offset, EndOffset: offset, MaxTimestamp: base + offset*minute}
			c.Segments = append(c.Segments, s.upload(store, seg, objects.Source{Log: tiertest.Section(set)}))
		}
		find := func() { s.findInBucket(server, segments*2/3) }
		without := during(server, find)
		s.check(catalog.Write(s.ctx, store, c))
		hinted := during(server, find)
		if i == 0 {
			first = hinted
		} else if hinted.requests > first.requests {
			s.b.Errorf("with the catalog, the requests grow from %d to %d", first.requests, hinted.requests)
		}
		table += fmt.Sprintf("| %d segments | %s | %s |\n", segments, downloads{without}, downloads{hinted})
	}
	return table
}

func (s *session) findInBucket(server *s3test.Server, offset int64) {
	out := s.runTidemark("log", "find", "--json", "--fail-if-partial=false", "--config", server.ConfigFile(s.b),
		"--time", fmt.Sprint(base+offset*minute-1), bucketAddress)
	var found struct{ Record struct{ Offset int64 } }
	if err := json.Unmarshal([]byte(out), &found); err != nil || found.Record.Offset != offset {
		s.b.Fatalf("log find: want offset %d, got %s", offset, out)
	}
}

// remoteLink has one consumer read a whole partition from a new broker, whose store is far away.
func (s *session) remoteLink(dir string) string {
	const logBytes, delay = 512 << 20, 100 * time.Millisecond
	table := "| one consumer; 100 ms per request | link, MB/s | consumed, MB/s | requests | " +
		"downloaded ÷ consumed |\n|---|---:|---:|---:|---:|\n"
	for _, segmentMiB := range []int32{16, 128} {
		// The last segment is the active one, and stays out of the bucket.
		l, err := writeShaped(filepath.Join(dir, "t-0"), shape{segmentBytes: segmentMiB << 20}, logBytes+4<<20)
		s.check(err)
		server, store := s.s3Store()
		segments := tiertest.Upload(s.b, vfs.OS(), l.dir, store)
		s.check(os.RemoveAll(l.dir))
		for _, rate := range []int64{50e6, 125e6} {
			server.Heal()
			process, addr := s.startTidemark(s.restore(dir, bucketAddress, server.Properties()), server.Properties())
			pause(s.ctx, time.Second) // for the requests of the start
			server.Set(s3test.Fault{Delay: delay})
			server.LinkRate.Store(rate)
			var consumed int64
			began := time.Now()
			cost := during(server, func() {
				consumed, err = s.fetchInOrder(addr, "t", 0, 0, segments[len(segments)-1].EndOffset+1, math.MaxInt)
			})
			took, ratio := time.Since(began), float64(cost.bytes)/float64(consumed)
			s.check(err)
			if ratio > 1.01 { // the offset indexes are a fifth of that
				s.b.Errorf("%d bytes were downloaded for %d", cost.bytes, consumed)
			}
			process.Kill(s.b)
			table += fmt.Sprintf("| %d segments of %d MiB | %d | %s | %d | %.4f |\n", len(segments), segmentMiB, rate/1e6,
				number(float64(consumed)/1e6/took.Seconds()), cost.requests, ratio)
		}
	}
	return table
}
