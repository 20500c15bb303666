package scan

import (
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
)

// A Source yields the batches of a partition whose files cannot be opened, such as one of a running cluster. The
// sources of different partitions may be read concurrently.
type Source interface {
	// Info describes the partition as it was when the source was created, or when a read last continued past its end.
	Info() Info
	// Read calls emit with runs of whole batches, in log order, whose checksums it has verified. It must include each
	// batch that has a record of the query exactly once, and may include others. The bytes are valid only during the
	// call. An error from emit ends the read and is returned.
	Read(q Query, emit func(batches []byte) error) error
	// Announce says that q will be the next query, so that the source can fetch while other partitions are read.
	Announce(q Query)
}

// Info describes the partition of a [Source].
type Info struct {
	TopicID kafka.UUID // zero if unknown
	// The log start offset, the last stable offset and the high watermark.
	Start, Stable, End int64
	// Err says why the partition cannot be read, for example because it is offline. The offsets are then unknown.
	Err error
}

// ReadableEnd returns the offset at which a consumer stops, with or without read_committed.
func (i Info) ReadableEnd(committed bool) int64 {
	if committed {
		return i.Stable
	}
	return i.End
}

// Query tells a [Source] which batches it may skip.
type Query struct {
	filter.Filter // its offsets are not empty, and within those of Info
	// Committed makes the source drop the batches of aborted transactions. To is then at most the last stable offset.
	Committed bool
	// Aborted, unless nil, receives each aborted batch before it is emitted. A transaction that is open at the end in
	// Info does not count as aborted.
	Aborted *AbortedBatches
	// Compaction during the read can remove a record in favor of one past the end in Info. If that may have happened, the
	// source also reads from that end to the current one, but not past ContinueTo. With Contiguous, it continues at To.
	ContinueTo int64
	Contiguous bool
	// Progress receives the number of offsets that were read or skipped since its last call. It is never nil.
	Progress func(offsets int64)
	Usage    *Usage // never nil
	// Stopped is closed if the scan needs no more batches. The source may then return [ErrStop]. It may be nil.
	Stopped <-chan struct{}
}

// A Log is the partition that a scan reads: a *[commitlog.Reader] from [commitlog.OpenReader] for a directory or a
// bucket, or the result of [FromSource].
type Log interface {
	StartOffset() int64
	EndOffset() int64
	Close() error
}

// FromSource returns the log of a source.
func FromSource(s Source) Log { return sourceLog{s} }

type sourceLog struct{ Source }

func (l sourceLog) StartOffset() int64 { return l.Info().Start }
func (l sourceLog) EndOffset() int64   { return l.Info().End }
func (sourceLog) Close() error         { return nil }

// readChunks reads the parts of the log that can hold records within b. The emit callback receives each chunk and must
// release it.
func readChunks(log Log, b filter.Filter, o Options, emit func(*chunk) error) error {
	if o.Progress == nil {
		o.Progress = func(int64) {}
	}
	if o.Usage == nil {
		o.Usage = new(Usage)
	}
	b.Keys = o.Keys
	if files, ok := log.(*commitlog.Reader); ok {
		return readSegments(files, b, o, emit)
	}
	return readSource(log.(sourceLog), o, emit)
}

// query returns the query of a scan. Its offsets may be empty.
func (l sourceLog) query(o Options) Query {
	q := Query{Filter: o.Window.narrow(o.in(l)), Committed: o.Committed, ContinueTo: o.endOffset(),
		Contiguous: o.Window != nil && o.Window.Contiguous, Progress: o.Progress, Usage: o.Usage, Stopped: o.stopped}
	q.Keys = o.Keys
	q.Aborted = o.Aborted
	if q.Committed {
		q.To = min(q.To, l.Info().Stable)
	}
	return q
}

// Announce tells a source the options of its next scan.
func Announce(s Source, o Options) {
	if q := (sourceLog{s}).query(o); q.From < q.To {
		s.Announce(q)
	}
}

func readSource(l sourceLog, o Options, emit func(*chunk) error) error {
	q, info := l.query(o), l.Info()
	if info.Err != nil {
		return info.Err
	}
	if o.Window == nil {
		o.Progress(info.End - info.Start - max(q.To-q.From, 0))
	}
	if q.From >= q.To {
		return nil
	}
	return l.Read(q, func(batches []byte) error { return splitIntoChunks(batches, q.ContinueTo, emit) })
}
