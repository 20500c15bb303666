package mount_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/mount"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/state"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// written is a batch of one record.
type written struct {
	offset, ms int64
	epoch      int32
}

func extend(rng *rand.Rand, log []written, epoch int32, n int) []written {
	log = slices.Clone(log)
	for range n {
		offset := int64(len(log))
		log = append(log, written{offset, 1000 + 10*offset + rng.Int64N(60), epoch})
	}
	return log
}

// replicate writes a replica that rolls at offsets of its own.
func replicate(t *testing.T, rng *rand.Rand, fsys vfs.FS, dir string, batches []written) {
	must.Succeed(t, fsys.MkdirAll(dir, 0o755))
	cfg := commitlog.DefaultConfig()
	cfg.IndexIntervalBytes, cfg.SegmentIndexBytes = 200, 4096
	log, err := commitlog.Open(commitlog.Options{FS: fsys, Dir: dir, Topic: "orders", TopicID: kafka.UUID{7}, Config: cfg,
		Clock: time.Now})
	must.Succeed(t, err)
	for i, w := range batches {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch = w.offset, w.epoch
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(w.ms, nil, []byte(strings.Repeat("v", 50)), nil))
		_, err := log.AppendAsFollower(b.Bytes())
		must.Succeed(t, err)
		if rng.IntN(12) == 0 || i == len(batches)-1 {
			must.Succeed(t, log.Roll())
		}
	}
	must.Succeed(t, log.Close())
}

// The old leader has copied its whole branch. The new one has won an unclean election, and copies from the segment that
// holds the branch point.
func TestOverlapsAndBranches(t *testing.T) {
	for seed := range trial.Seeds(t, 15) {
		rng, fsys := rand.New(rand.NewPCG(seed, 0)), vfs.NewMem()
		shared := extend(rng, nil, 0, 20+rng.IntN(40))
		want := extend(rng, shared, 2, 5+rng.IntN(40))
		replicate(t, rng, fsys, "/old/orders-0", extend(rng, shared, 0, rng.IntN(80)))
		replicate(t, rng, fsys, "/new/orders-0", want)
		store := openShelf(t, fsys, "")
		tiertest.Upload(t, fsys, "/old/orders-0", store)
		bases := tiertest.Bases(t, fsys, "/new/orders-0")
		for i := 1; i < len(bases); i++ {
			if bases[i] > int64(len(shared)) {
				tiertest.UploadOne(t, fsys, "/new/orders-0", store, bases[i-1], bases[i])
			}
		}

		m := mount.New(t.Context(), fsys)
		location, err := mount.Locate(t.Context(), fsys, "s3://shelf", tier.Settings{}, dirBuckets)
		must.Succeed(t, err)
		entries, err := location.Partitions(t.Context(), mount.Filter{}, func(catalog.Topic) {})
		must.Succeed(t, err)
		alone, err := m.MountBucket(location, entries)
		must.Succeed(t, err)
		compare(t, m, alone[0], want, fmt.Sprint("seed ", seed, ", alone"))
		if err := m.RemoveAll(alone[0].Target.Dir + "/" + layout.FileName(0, layout.Log)); !errors.Is(err, syscall.EROFS) {
			t.Errorf("removing a remote file gives %v", err)
		}
		location.Store.Close()

		tiertest.DropLocal(t, fsys, "/new/orders-0", bases[1+rng.IntN(len(bases)-1)])
		folder := target.Target{Dir: "/new/orders-0", Topic: "orders"}
		local, err := mount.ReadLocalLog(fsys, folder)
		must.Succeed(t, err)
		d := mount.NewSegmentFinder(fsys, nil, func(string) *metadata.Image { return metadata.NewImage() })
		compare(t, m, m.MountRemoteSegments(d, store, folder, local), want, fmt.Sprint("seed ", seed, ", beneath"))
	}
}

// Without the metadata of its oldest segment, a log looks as if retention had deleted that segment.
func TestCorruptMetadataHidesNoSegment(t *testing.T) {
	const dir, metadataDir = "/data/orders-0", "/data/" + tier.MetadataTopic + "-0"
	rng, fsys := rand.New(rand.NewPCG(1, 0)), vfs.NewMem()
	want := extend(rng, nil, 0, 60)
	replicate(t, rng, fsys, dir, want)
	store := openShelf(t, fsys, "")
	var log []byte
	o := record.DefaultBuilderOptions()
	for _, s := range tiertest.Upload(t, fsys, dir, store) {
		b := record.NewBuilder(o)
		s.State = tier.CopyStarted
		must.Succeed(t, b.Append(0, nil, state.Encode(state.Record{Segment: s}), nil))
		s.State = tier.CopyFinished
		must.Succeed(t, b.Append(0, nil, state.Encode(state.Record{Update: true, Segment: s}), nil))
		log, o.BaseOffset = append(log, b.Bytes()...), o.BaseOffset+2
	}
	log[record.HeaderSize]++
	must.Succeed(t, fsys.MkdirAll(metadataDir, 0o755))
	must.Succeed(t, vfs.WriteFileAtomic(fsys, metadataDir+"/"+layout.FileName(0, layout.Log), log))
	must.Succeed(t, vfs.WriteFileAtomic(fsys, metadataDir+"/"+layout.FileName(o.BaseOffset, layout.Log), nil))
	tiertest.DropLocal(t, fsys, dir, tiertest.Bases(t, fsys, dir)[2])

	m, orders := mount.New(t.Context(), fsys), target.Target{Dir: dir, Topic: "orders"}
	finder := mount.NewSegmentFinder(fsys, []string{"/data"}, func(string) *metadata.Image { return metadata.NewImage() })
	compare(t, m, m.MountRemoteSegments(finder, store, orders, must.Value(mount.ReadLocalLog(fsys, orders))), want, dir)
}

func compare(t *testing.T, m *mount.FS, shown mount.Partition, want []written, name string) {
	t.Helper()
	cfg := commitlog.DefaultConfig()
	var got []written
	o := inspect.CatOptions{Committed: true, Warn: func(text string) { t.Errorf("%s: %s", name, text) }}
	must.Succeed(t, inspect.Cat(m, shown.Target, cfg, o, func(r inspect.Record) error {
		got = append(got, written{r.Offset, r.Timestamp, r.LeaderEpoch})
		return nil
	}))
	if !slices.Equal(got, want) || len(shown.Gaps) > 0 {
		t.Fatalf("%s: gaps %v\n got %v\nwant %v", name, shown.Gaps, got, want)
	}
	for _, w := range want {
		f, err := inspect.Find(m, shown.Target, cfg, inspect.Query{Time: &w.ms}, true)
		first := slices.IndexFunc(want, func(other written) bool { return other.ms >= w.ms })
		if err != nil || f.Record == nil || f.Record.Offset != int64(first) || f.Corruption != "" {
			t.Fatalf("%s: time %d gives %+v, %v; want offset %d", name, w.ms, f, err, first)
		}
	}
	listed, err := inspect.List(m, shown.Target, cfg, inspect.ListOptions{Scan: true})
	if err != nil || !listed.Mix.Complete || listed.Mix.Records != int64(len(want)) ||
		listed.SizeBytes != listed.Mix.Bytes {
		t.Errorf("%s: listed as %+v, %v", name, listed, err)
	}
	settings, err := target.NewSettings(m, nil, map[string]string{"index.interval.bytes": "200"})
	must.Succeed(t, err)
	_, err = verify.Run(t.Context(), m, []target.Target{shown.Target}, verify.Options{Settings: settings,
		NowMs: time.Now().UnixMilli(), Report: func(f verify.Finding) {
			if f.Severity != verify.Note {
				t.Errorf("%s: %+v", name, f)
			}
		}})
	must.Succeed(t, errors.Join(err, m.TakeFailure()))
}
