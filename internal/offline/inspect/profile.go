package inspect

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
	"tidemark/vfs"
)

// Profile describes a partition, based on a bounded sample of its data. Nodes exchange it as JSON, so its JSON names
// must not change.
type Profile struct {
	Backlog
	Segments  []commitlog.SegmentInfo
	SizeBytes int64
	Samples   []SegmentSample // newest first
	Keys      KeySample       `json:",omitzero"` // set only for a compacted log
	// FirstMs is the timestamp of the first record, or -1 if there is none or it is in remote storage.
	FirstMs int64
	// LatestMs is ProfileOptions.WrittenMs, or a later timestamp of the log that is not in the future.
	LatestMs int64
	// LastDataMs is the timestamp of the last batch of data if the newest sample is behind its markers, or else 0.
	LastDataMs int64 `json:"-"`
	// RecentBytes holds the bytes written in each of RecentSpans before LatestMs.
	RecentBytes    [len(RecentSpans)]int64
	Future         *commitlog.TimestampOffset // the first record with a timestamp in the future
	FutureProducer string                     `json:",omitempty"` // see indexstats.ProducerOf
	OpenTxn        *OldestTxn
	CorruptAt      int64 `json:"DamagedAt"` // the lowest corrupt offset that was found, or -1
	// NoTransactions is set only if a group may have missed a single offset; see [logsearch.LacksTransactions].
	NoTransactions bool `json:",omitempty"`
	// Missing lists the offsets whose segment files were removed or shortened.
	Missing []selfheal.OffsetSpan `json:",omitempty"`

	MissingIndexes     []string // file names
	CutFiles, CutBytes int64
	CutNames           []string                 `json:",omitempty"`
	IndexCache         indexstats.KindResidency // page cache residency of a sample of the indexes
	Indexes            indexstats.Stats
}

// RecentSpans are the time windows of Profile.RecentBytes.
var RecentSpans = [...]time.Duration{time.Hour, 24 * time.Hour}

// OldestTxn is the transaction that holds back the last stable offset.
type OldestTxn struct {
	ProducerID, FirstOffset int64
	FirstMs                 int64 // by the producer's clock
}

// ProfileOptions configures [ReadProfile].
type ProfileOptions struct {
	Config      commitlog.Config
	Log         *commitlog.Log // the open log of a running broker, or nil
	Memory      record.Memory  // may be nil
	InUse       bool           // a broker is writing the active segment
	NowMs       int64
	WrittenMs   int64                 // the last time at which a broker is known to have run
	SampleBytes int64                 // how much of the log to read
	Offsets     []int64               // consumer offsets, for Profile.Backlog
	Missing     []selfheal.OffsetSpan // what the files show, if Log is nil
}

// ReadProfile examines a partition. Errors come from the disk or from ctx.
func ReadProfile(ctx context.Context, fsys vfs.FS, t target.Target, o ProfileOptions) (*Profile, error) {
	f, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return nil, err
	}
	p := &profiler{Profile: Profile{FirstMs: -1, CorruptAt: -1, LatestMs: o.WrittenMs}, o: o, fs: fsys, t: t, listing: f}
	// This must precede all reads, which fill the page cache.
	if p.IndexCache, p.Indexes, err = indexstats.SampleAndMeasure(fsys, t, o.Config, f); err != nil {
		return nil, err
	}
	if o.Log != nil {
		p.log = &o.Log.Reader
	} else {
		if p.log, err = target.OpenLog(fsys, t, o.Config); err != nil {
			return nil, err
		}
		defer p.log.Close()
	}
	if p.Backlog, err = backlogOf(ctx, p.log, o.Offsets, o.Memory); err != nil {
		return nil, err
	}
	if p.Segments, err = p.log.Segments(); err != nil {
		return nil, err
	}
	p.listFiles()
	for _, step := range []func() error{p.sample, p.sampleKeys, p.findTimes, p.findOpenTxn, p.findUnsummarized} {
		if err := step(); err != nil && !rawlog.IsCorruption(err) && !commitlog.NeedsTier(err) {
			return nil, err
		}
	}
	if o.Log != nil && p.CorruptAt >= 0 { // the broker repairs only corruption that its own reads have found
		s, _ := p.log.Read(p.CorruptAt, commitlog.ReadOptions{MinOneBatch: true, UpTo: p.End})
		s.Release()
	}
	if offset, found := p.log.FirstCorruption(); found {
		p.noteCorruption(offset)
	}
	p.listMissing()
	return new(p.Profile), nil
}

func (p *profiler) listMissing() {
	p.Missing = p.o.Missing
	if p.o.Log == nil {
		return
	}
	for _, h := range p.o.Log.Holes() {
		h.First = max(h.First, p.Start)
		if n := len(p.Missing); n > 0 && p.Missing[n-1].Last+1 == h.First {
			p.Missing[n-1].Last = h.Last
		} else if h.First <= h.Last {
			p.Missing = append(p.Missing, h.OffsetSpan)
		}
	}
}

type profiler struct {
	Profile
	o       ProfileOptions
	fs      vfs.FS
	t       target.Target
	listing *rawlog.Listing
	log     *commitlog.Reader
}

func (p *profiler) path(base int64, suffix string) string {
	return filepath.Join(p.t.Dir, layout.FileName(base, suffix))
}

// cursor reads and verifies the part of a segment that the log had when the profile began.
func (p *profiler) cursor(s commitlog.SegmentInfo, onCorruption func(rawlog.Corruption) error) *rawlog.Cursor {
	name := p.path(s.BaseOffset, layout.Log)
	segments := []rawlog.Segment{{Name: name, Base: s.BaseOffset, Limit: s.NextOffset, Size: s.SizeBytes}}
	return rawlog.NewCursor(p.fs, segments, rawlog.Options{Checksums: true, LowMemory: true, OnCorruption: onCorruption})
}

func (p *profiler) noteCorruption(offset int64) {
	if p.Start <= offset && offset < p.End && (p.CorruptAt < 0 || offset < p.CorruptAt) {
		p.CorruptAt = offset
	}
}

func (p *profiler) listFiles() {
	for _, s := range p.Segments {
		p.SizeBytes += s.SizeBytes
		files := p.listing.Files[s.BaseOffset]
		if s.SizeBytes == 0 || s.Active && p.o.InUse || !files.Has(layout.Log) {
			continue
		}
		for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex} {
			name := layout.FileName(s.BaseOffset, suffix)
			if !files.Has(suffix) && !slices.Contains(p.listing.Others, name+".swap") {
				p.MissingIndexes = append(p.MissingIndexes, name)
			}
		}
	}
	for _, name := range p.listing.Others {
		if strings.HasPrefix(name, "cut-") {
			p.CutFiles++
			p.CutNames = append(p.CutNames, name)
			p.CutBytes += TreeBytes(p.fs, filepath.Join(p.t.Dir, name))
		}
	}
}

// TreeBytes returns the size of a file, or of the readable files below a directory. It omits holes, such as those of
// preallocated indexes.
func TreeBytes(fsys vfs.FS, path string) (total int64) {
	info, err := fsys.Stat(path)
	if err != nil {
		return 0
	}
	if !info.IsDir() {
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			return min(info.Size(), stat.Blocks*512)
		}
		return info.Size()
	}
	entries, _ := fsys.ReadDir(path) // a broker may be removing the directory
	for _, e := range entries {
		if e.IsDir() || e.Type().IsRegular() {
			total += TreeBytes(fsys, filepath.Join(path, e.Name()))
		}
	}
	return total
}

func (p *profiler) findTimes() error {
	for _, s := range p.Segments {
		if s.SizeBytes > 0 && s.LargestTimestamp <= p.o.NowMs {
			p.LatestMs = max(p.LatestMs, s.LargestTimestamp)
		}
	}
	if len(p.Samples) > 0 && p.Samples[0].BehindMarkers.Bytes > 0 {
		p.LastDataMs = logsearch.LogFinder{Log: p.log}.LastDataTimestamp(context.Background(), p.End)
	}
	first, ok, err := p.firstRecord(0)
	if ok {
		p.FirstMs = first.Timestamp
	} else if !commitlog.NeedsTier(err) {
		return err
	}
	future, ok, err := p.log.OffsetForTime(p.o.NowMs+time.Hour.Milliseconds()+1, p.End, nil) // see human.InFuture
	if ok {
		p.Future, p.FutureProducer = &future, p.producerAt(future.Offset)
	}
	for i := 0; i < len(RecentSpans) && err == nil; i++ {
		p.RecentBytes[i], err = p.bytesSince(p.LatestMs - RecentSpans[i].Milliseconds())
	}
	return err
}

// firstRecord is a timestamp lookup that ignores markers. It finds nothing if that takes more than a sample.
func (p *profiler) firstRecord(ms int64) (commitlog.TimestampOffset, bool, error) {
	finder := logsearch.LogFinder{Log: p.log, Memory: p.o.Memory, MaxBytes: max(p.o.SampleBytes, 1<<20)}
	found, ok, err := finder.LookUpData(context.Background(), ms, p.End)
	if errors.Is(err, logsearch.ErrTooFar) {
		err = nil
	}
	return found, ok, err
}

func (p *profiler) bytesSince(ms int64) (int64, error) {
	found, ok, err := p.firstRecord(ms)
	if errors.Is(err, commitlog.ErrRemote) {
		return p.SizeBytes, nil
	} else if !ok {
		return 0, err
	}
	at, err := p.log.Read(found.Offset, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: p.End})
	if err != nil {
		return 0, err
	}
	defer at.Release()
	bytes := -at.Pos
	for _, s := range p.Segments {
		if s.BaseOffset >= at.SegmentBase {
			bytes += s.SizeBytes
		}
	}
	return bytes, nil
}

func (p *profiler) findOpenTxn() error {
	producers, err := p.producers()
	for _, e := range producers {
		if e.CurrentTxnFirstOffset >= 0 && (p.OpenTxn == nil || e.CurrentTxnFirstOffset < p.OpenTxn.FirstOffset) {
			p.OpenTxn = &OldestTxn{e.ProducerID, e.CurrentTxnFirstOffset, e.LastTimestamp}
		}
	}
	if err == nil && slices.Contains(p.o.Offsets, p.Start-1) {
		p.NoTransactions = logsearch.LacksTransactions(context.Background(), p.log, producers)
	}
	if p.OpenTxn == nil {
		return err
	}
	first := p.OpenTxn.FirstOffset
	b, err := backlogOf(context.Background(), p.log, []int64{first}, p.o.Memory)
	if next, ok := b.Next[first]; ok && next.Offset == first && next.Timestamp >= 0 {
		p.OpenTxn.FirstMs = next.Timestamp
	}
	return err
}

// producers returns the producer state at the log end. Without a broker, it replays the log from the last snapshot.
func (p *profiler) producers() ([]producerstate.Entry, error) {
	if p.o.Log != nil {
		return p.o.Log.ActiveProducers(), nil
	}
	from := p.Segments[0].BaseOffset
	for _, at := range slices.Backward(p.listing.Snapshots) {
		entries, err := rawlog.ReadSnapshot(p.fs, p.t.Dir, at)
		if err == nil && at == p.End {
			return entries, nil
		}
		if err == nil && at < p.End {
			from = max(from, at)
			break
		}
	}
	if p.CorruptAt >= from {
		return nil, nil // the corruption may hide a marker
	}
	state, err := rawlog.ReplayTo(p.fs, p.t.Dir, p.t.TopicPartition(), from, p.End, func(c rawlog.Corruption) error {
		if c.From >= min(c.To, p.End) {
			return nil // no offset of the log is missing
		}
		p.noteCorruption(c.From)
		return c.Err
	})
	if err != nil {
		return nil, err
	}
	return state.Producers(), nil
}
