package segment

import (
	"time"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
)

// backend is the behavior that differs between a [localSegment] and a [RemoteSegment]. A local segment can afford to
// read its whole log, to check its indexes or to build a timestamp summary. For a remote segment every read is a
// request, so it relies on its metadata, confirms only the index entries that it uses, and downloads a byte range
// before scanning it.
//
// Shared code never asks which backend it has. The first two methods serve steps 2 and 4 of [OffsetForTime].
type backend interface {
	// searchTimeIndex returns where to begin a scan for q in the first end bytes of the log.
	searchTimeIndex(q summary.Query, end int64) (scanStart, error)
	// prefetchBatch announces that the batch in the bytes [pos, end) is about to be decoded.
	prefetchBatch(pos, end int64) error
	// maxPrefetchedInterval is the length in bytes up to which a scan reads its index intervals at once.
	maxPrefetchedInterval() int64

	// firstCheckLocked raises the [trustLevel] of the indexes from unchecked to at least endsChecked. The caller
	// holds checkMu.
	firstCheckLocked() error
	// rebuildLocked rebuilds the offset and time index regardless of the trust level. The caller holds checkMu.
	rebuildLocked(reason string) error
	// noteScan reports how far a scan for an offset ran from its index entry.
	noteScan(bytes int64)
	// noteCorruption reports the new list after a scan has found corruption.
	noteCorruption(list corruptionList)
	allCorruption() corruptionList // see [Segment.Corruption]

	// addHandles puts new file handles into a set that is not published yet.
	addHandles(*fileSet)
	// unloadLocked frees what was loaded through the old handles. The caller holds mu.
	unloadLocked()

	// loadKeyIndex adds all reads of the index to bytesRead. The caller closes the file. If there is none, the error wraps
	// fs.ErrNotExist.
	loadKeyIndex(bytesRead *int64) (loadedKeyIndex, error)

	// describe completes the result of [Segment.CachedInfo].
	describe(CachedInfo) CachedInfo

	// These implement the exported methods of Segment with the same names.
	collectAborted(from, to int64) (txns []index.AbortedTxn, done bool, err error)
	extent(end, next int64) (int64, int64, error)
	read(first Location, upTo, end, next int64) (VerifiedRange, error)
	lastModified() (time.Time, error)
	maxTimestamp(end int64) (TimestampOffset, bool, error)
	quickEnd(end int64) (next, pos int64, err error)
	stretches(q summary.Query, whole Stretch, stats *IndexStats) ([]Stretch, error)
}

// localSegment is the backend of a segment in a partition directory. Its longer methods are next to their callers.
type localSegment struct{ *Segment }

func (s localSegment) prefetchBatch(_, _ int64) error { return nil }
func (s localSegment) noteScan(int64)                 {}
func (s localSegment) noteCorruption(corruptionList)  {}
func (s localSegment) allCorruption() corruptionList  { return s.knownCorruption() }

// With the default config, a longer interval has large batches, of which a scan may need only the headers.
func (s localSegment) maxPrefetchedInterval() int64 { return 2 * closeBatchBytes }

func (s localSegment) describe(info CachedInfo) CachedInfo          { return info }
func (s localSegment) extent(end, next int64) (int64, int64, error) { return end, next, nil }
