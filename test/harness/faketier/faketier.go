// Package faketier implements remote storage and its metadata in memory, for tests of code that reads remote segments.
// Reads can be delayed, hang or fail.
package faketier

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/state"
	"tidemark/internal/storage/tier/upload"
)

// Faults describes the failures to inject.
type Faults struct {
	// Unknown means that the metadata is not loaded.
	Unknown bool
	// Only limits the rest to the files whose name begins with it. A name is "TOPIC-PARTITION/BASE.SUFFIX".
	Only string
	// Hang holds each access until the faults change.
	Hang bool
	Fail error
	// Delay is the duration of a file's download. The download continues if its caller gives up, and is not repeated.
	Delay time.Duration
}

// Tier implements commitlog.RemoteLogSource. It is safe for concurrent use.
type Tier struct {
	table *state.Table

	mu      sync.Mutex
	copies  map[kafka.UUID]*copied
	faults  Faults
	changed chan struct{}        // closed when faults change
	arrives map[string]time.Time // by file
}

// copied implements segment.RemoteFiles.
type copied struct {
	tier   *Tier
	name   string
	files  map[string][]byte // by suffix
	epochs []checkpoint.EpochEntry
}

// New returns an empty tier that works.
func New() *Tier {
	return &Tier{table: state.NewTable(), copies: map[kafka.UUID]*copied{}, changed: make(chan struct{}),
		arrives: map[string]time.Time{}}
}

// Set replaces the faults.
func (f *Tier) Set(faults Faults) {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.changed)
	f.faults, f.changed = faults, make(chan struct{})
}

// Copy copies the inactive segments below lastStable that the tier lacks, as a leader would.
func (f *Tier) Copy(t testing.TB, id tier.PartitionID, log *commitlog.Log, lastStable int64) {
	t.Helper()
	for from := max(f.table.Of(id).HighestOffset(log.Epochs(), log.EndOffset())+1, log.StartOffset()); ; {
		u, err := new(upload.Preparer).Next(context.Background(), log, new(keyindexer.Indexer), from, lastStable)
		if err == nil && u != nil {
			err, from = f.add(id, u), u.Next
			u.Release()
		}
		if err != nil {
			t.Fatal(err)
		}
		if u == nil {
			return
		}
	}
}

// RestoreEpochs gives a log the leader epochs that only its remote segments have, as a leader's expiration task would.
func (f *Tier) RestoreEpochs(id tier.PartitionID, log *commitlog.Log) error {
	view := f.table.Of(id).View(state.Log{
		Epochs: log.Epochs(), Start: log.StartOffset(), LocalStart: log.LocalStartOffset(), End: log.EndOffset(),
	})
	return log.ExtendEpochs(view.MissingEpochs())
}

func (f *Tier) add(id tier.PartitionID, u *upload.Segment) (err error) {
	c := &copied{tier: f, name: fmt.Sprintf("%s/%d", id, u.Base), files: map[string][]byte{layout.Snapshot: u.Snapshot}}
	if c.epochs, err = checkpoint.ParseEpochs(c.name, u.EpochFile); err != nil {
		return err
	}
	for suffix, r := range map[string]*io.SectionReader{layout.Log: u.Log, layout.OffsetIndex: u.OffsetIndex,
		layout.TimeIndex: u.TimeIndex, layout.TxnIndex: u.TxnIndex} {
		if r == nil {
			continue
		}
		if c.files[suffix], err = io.ReadAll(r); err != nil {
			return err
		}
	}
	f.mu.Lock()
	n := len(f.copies) + 1
	s := tier.Segment{Partition: id, ID: kafka.UUID{byte(n >> 8), byte(n)}, StartOffset: u.Base, EndOffset: u.Next - 1,
		SizeBytes: int32(u.Log.Size()), MaxTimestamp: u.MaxTimestamp, Epochs: u.Epochs, NoAborts: u.TxnIndex == nil}
	f.copies[s.ID] = c
	f.mu.Unlock()
	f.table.Apply(state.Record{Segment: s})
	s.State = tier.CopyFinished
	if !f.table.Apply(state.Record{Update: true, Segment: s}) {
		return errors.New("the table refuses the copy of " + c.name)
	}
	return nil
}

// RemoteLog implements commitlog.RemoteLogSource.
func (f *Tier) RemoteLog(h commitlog.EpochHistory) (commitlog.RemoteLog, error) {
	p := f.table.Of(tier.PartitionID{Topic: h.Topic, TopicID: h.TopicID, Partition: h.Partition})
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.faults.Unknown {
		return commitlog.RemoteLog{Highest: -1}, commitlog.ErrTierUnknown
	}
	out := commitlog.RemoteLog{Highest: p.HighestOffset(h.Epochs, h.End)}
	for _, piece := range p.Pieces(h.Epochs, h.End) {
		out.Segments = append(out.Segments, piece.Remote(f.copies[piece.Segment.ID]))
	}
	return out, nil
}

// After returns the end of the segment that holds an offset under an epoch, with the epochs and the snapshot there.
func (f *Tier) After(ctx context.Context, id tier.PartitionID, epoch int32, offset int64,
) (next int64, epochs []checkpoint.EpochEntry, snapshot []byte, err error) {
	s, found := f.table.Of(id).SegmentAt(epoch, offset)
	f.mu.Lock()
	c, unknown := f.copies[s.ID], f.faults.Unknown
	f.mu.Unlock()
	if unknown || !found {
		return 0, nil, nil, fmt.Errorf("no segment of %s has offset %d in epoch %d", id, offset, epoch)
	}
	return s.EndOffset + 1, c.epochs, c.files[layout.Snapshot], f.access(ctx, c.name+layout.Snapshot, 0)
}

func (c *copied) String() string { return c.name + layout.Log }

func (c *copied) Open(ctx context.Context, suffix string) (segment.RemoteFile, error) {
	return file{bytes.NewReader(c.files[suffix]), ctx, c.tier, c.name + suffix}, nil
}

type file struct {
	*bytes.Reader
	ctx  context.Context
	tier *Tier
	name string
}

func (f file) Prefetch(_, _ int64) error { return f.tier.access(f.ctx, f.name, f.Size()) }

func (f file) ReadAt(p []byte, pos int64) (int, error) {
	if err := f.tier.access(f.ctx, f.name, f.Size()); err != nil {
		return 0, err
	}
	return f.Reader.ReadAt(p, pos)
}

// access waits until a file is downloaded. The first access counts as a request for the entire file.
func (f *Tier) access(ctx context.Context, name string, size int64) error {
	for {
		f.mu.Lock()
		faults, changed := f.faults, f.changed
		if !strings.HasPrefix(name, faults.Only) {
			faults = Faults{}
		}
		if f.arrives[name].IsZero() && !faults.Hang && faults.Fail == nil {
			f.arrives[name] = time.Now().Add(faults.Delay)
			bucket.Count(ctx, 1, size)
		}
		left := time.Until(f.arrives[name])
		f.mu.Unlock()
		var arrived <-chan time.Time
		switch {
		case faults.Fail != nil:
			return fmt.Errorf("%w: get %q: %w", segment.ErrRemoteFailed, name, faults.Fail)
		case !faults.Hang && left <= 0:
			return nil
		case !faults.Hang:
			arrived = time.After(left)
		}
		select {
		case <-arrived:
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("%w: get %q: %w", segment.ErrRemoteFailed, name, ctx.Err())
		}
	}
}
