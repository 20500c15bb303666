package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// indexSet is the three indexes of a segment, and what is known about them. The writer appends entries to the indexes,
// and truncates them with the log. Any other change builds new indexes and publishes a new set.
type indexSet struct {
	offsets *index.OffsetIndex
	times   *index.TimeIndex
	txns    *index.TxnIndex
	// unwritten holds the aborted transactions that follow those in txns, and did not fit on a full disk.
	unwritten []index.AbortedTxn
	present   PresentFiles // the files that exist
	// unstored lists the rebuilt indexes that are not in the segment's files, usually because the disk is full. If it has
	// HasTxn, the content of txns is outdated, and unwritten has all entries.
	unstored PresentFiles

	level       trustLevel // of the offset and time index
	txnLevel    trustLevel // of the transaction index
	seal        sealState
	mustRebuild bool // see [Recovering.RequireRebuild]
	txnsInDoubt bool // a read-only segment has left the rebuild of its transaction index to [Recovering.MakeWritable]
	// estimateConfirmed means that the estimate is the timestamp of a batch; see [Segment.Reaches].
	estimateConfirmed bool
	// largest is the largest timestamp of an inactive segment, or nil until a check or the [Metadata] provides it.
	largest  *index.TimeEntry
	estimate *int64 // see [Segment.EstimateLargest]; applies only while largest is nil
	// inherited is where the log ended when the segment became active. This process has indexed the later batches.
	inherited logEnd
	// corruptionAtBuild is contentInfo.corruptionCount when the indexes were built, or accepted with a seal.
	corruptionAtBuild int64
}

func (x *indexSet) has(p PresentFiles) bool    { return x.present&p != 0 }
func (x *indexSet) stored(p PresentFiles) bool { return x.unstored&p == 0 }

// errSuperseded is the result of reading an index after a newer set was published.
var errSuperseded = errors.New("the index was rebuilt")

// useIndexes calls fn with the current set, and again if a rebuild has closed that set meanwhile. It returns the set
// and the result of the last call.
func (s *Segment) useIndexes(fn func(*fileSet) error) (*fileSet, error) {
	for {
		f := s.files()
		if err := fn(f); !errors.Is(err, errSuperseded) {
			return f, err
		}
	}
}

// searchIndexes is like useIndexes, but if fn finds the offset or time index to be bad, it rebuilds them and calls fn
// once more.
func (s *Segment) searchIndexes(fn func(*fileSet) error) error {
	f, err := s.useIndexes(fn)
	if !isBadIndex(err) {
		return err
	}
	if err := s.rebuild(f, err.Error()); err != nil {
		return err
	}
	_, err = s.useIndexes(fn)
	return err
}

// mismatchError describes how an index differs from the log.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

// isBadIndex reports whether err means that an index is wrong, missing or unreadable, which a rebuild fixes.
func isBadIndex(err error) bool {
	return err != nil && (errors.As(err, new(mismatchError)) || errors.As(err, new(*index.CorruptError)) ||
		errors.Is(err, fs.ErrNotExist) || isUnreadable(err))
}

// asProblem turns the error of a bad index into a reason for a rebuild, and passes on any other error.
func asProblem(err error) (string, error) {
	if isBadIndex(err) {
		return err.Error(), nil
	}
	return "", err
}

func (s *Segment) indexOptions(name string, exists bool) index.Options {
	return index.Options{
		Files: s.env.Files, Pages: s.env.Pages, Name: name, BaseOffset: s.base, MaxSizeBytes: s.cfg.MaxIndexBytes,
		MustExist: exists,
	}
}

// draftOptions describes the file in which an index is rebuilt. Its name ends in .deleted, so that both Kafka and
// Tidemark remove it after a crash. A .cleaned file would make them discard complete .swap files too.
func (s *Segment) draftOptions(kind string) index.Options {
	name := fmt.Sprintf("%s.%d%s", layout.FileName(s.base, kind), s.env.Pages.NewGeneration(), DeletedSuffix)
	return s.indexOptions(s.env.join(name), false)
}

// errReadOnly means that a segment may not use the names of its files yet, or that they may belong to another segment
// or log by now.
var errReadOnly = errors.New("the segment was deleted, or its log is not open")

// mayStoreIndexes returns why a rebuild must not touch the directory, or nil. The result is final only under mu.
func (s *Segment) mayStoreIndexes() error {
	switch {
	case s.isReplaced():
		return errReplaced
	case s.names.is(namesReleased), s.names.is(namesReadOnly):
		return errReadOnly
	}
	return nil
}

// mayRebuild fails if the indexes only appear to be bad, because they belong to another segment or the directory has
// just been renamed.
func (s *Segment) mayRebuild() error {
	if s.isReplaced() {
		return errReplaced
	}
	_, err := s.env.Files.FS().Stat(filepath.Dir(s.LogName()))
	return err
}

// needsMemory reports whether a rebuild that has failed with err should keep its result in memory instead.
func needsMemory(err error) bool { return vfs.IsFull(err) || errors.Is(err, errReadOnly) }
