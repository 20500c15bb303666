package api

import (
	"io/fs"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

const coldPageBytes = 4096

// coldDisk simulates a page cache for .log files. A miss blocks until all other goroutines of the bubble are blocked.
type coldDisk struct {
	vfs.FS
	mu       sync.Mutex
	cached   map[coldPage]bool
	waiting  int
	lastMiss time.Time
	instant  bool // reads neither block nor count
	counts   diskCounts
}

type coldPage struct {
	file  string
	index int64
}

// diskCounts describes cache misses. The reads of one round begin together.
type diskCounts struct{ rounds, bytes, parallel int }

func (d *coldDisk) Open(name string) (vfs.File, error) { return d.OpenFile(name, os.O_RDONLY, 0) }

func (d *coldDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return coldFile{f, d, name}, nil
}

// takeCounts returns the misses since the previous call.
func (d *coldDisk) takeCounts() (c diskCounts) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, d.counts = d.counts, c
	return c
}

// settle lets the read-ahead finish, and makes the appended batches too old to skip verification.
func (d *coldDisk) settle() {
	time.Sleep(3 * time.Second)
	synctest.Wait()
}

func (d *coldDisk) evict() {
	d.settle()
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.cached)
	d.counts, d.instant = diskCounts{}, false
}

type coldFile struct {
	vfs.File
	disk *coldDisk
	name string
}

func (f coldFile) missing(pos, n int64) (pages []coldPage) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	for i := pos / coldPageBytes; i*coldPageBytes < pos+n; i++ {
		if p := (coldPage{f.name, i}); !f.disk.cached[p] {
			pages = append(pages, p)
		}
	}
	return pages
}

func (f coldFile) Resident(pos, n int64) bool { return f.missing(pos, n) == nil }

func (f coldFile) ReadAt(p []byte, pos int64) (int, error) {
	if d, pages := f.disk, f.missing(pos, int64(len(p))); pages != nil && !d.instant {
		d.mu.Lock()
		d.waiting++
		if now := time.Now(); now.After(d.lastMiss) {
			d.lastMiss = now
			d.counts.rounds++
		}
		d.counts.bytes += len(pages) * coldPageBytes
		d.counts.parallel = max(d.counts.parallel, d.waiting)
		d.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
		d.mu.Lock()
		d.waiting--
		for _, page := range pages {
			d.cached[page] = true
		}
		d.mu.Unlock()
	}
	return f.File.ReadAt(p, pos)
}

// onColdDisk runs a test on the topic "t", whose batches have one record of 20 KB, in segments of 2 MiB.
func onColdDisk(t *testing.T, partitions int32, batches int64, test func(*testing.T, *testBroker, *coldDisk)) {
	synctest.Test(t, func(t *testing.T) {
		disk := &coldDisk{FS: vfs.NewMem(), cached: map[coldPage]bool{}}
		w := newTestBrokerOn(t, disk, time.Now, nil, func(o *replica.Options) {
			o.TopicConfig = func(*metadata.Image, string) replica.TopicConfig {
				c := commitlog.DefaultConfig()
				c.SegmentBytes = 2 << 20
				return replica.TopicConfig{Log: c, MinInSyncReplicas: 1}
			}
		})
		w.topic("t", partitions, self, other)
		all := partitionRange(partitions)
		for i := range batches {
			req := produceRequest(t, "t", 1, all...)
			for p := range all {
				b := record.NewBuilder(record.DefaultBuilderOptions())
				w.must(b.Append(1000*i+int64(p), nil, make([]byte, 20_000+p), nil))
				req.Topics[0].Partitions[p].Records = b.Bytes()
			}
			ask[*kmsg.ProduceResponse](w, req)
		}
		ask[*kmsg.FetchResponse](w, fetchRequest("t", other, batches, all...))
		disk.evict()
		defer disk.settle()
		test(t, w, disk)
	})
}
