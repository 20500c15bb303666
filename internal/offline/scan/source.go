package scan

import (
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/filter"
)

// A Source yields the batches of a partition whose files cannot be opened, such as one of a running cluster. The
// sources of different partitions may be read concurrently.
type Source interface {
	// Info describes the partition as it was when the source was created.
	Info() Info
	// Read calls emit with runs of whole batches, in log order, whose checksums it has verified. It must include each
	// batch that has a record of the query exactly once, control batches too, and may include others. The bytes are valid
	// only during the call. An error from emit ends the read and is returned.
	Read(q Query, emit func(batches []byte) error) error
}

// Info describes the partition of a [Source].
type Info struct {
	TopicID kafka.UUID // zero if unknown
	// The log start offset, the last stable offset and the high watermark.
	Start, Stable, End int64
	// Err says why the partition cannot be read, for example because it is offline. The offsets are then unknown.
	Err error
}

// Query tells a [Source] which batches it may skip.
type Query struct {
	filter.Filter // its offsets are not empty, and within those of Info
	// Committed makes the source drop the batches of aborted transactions. To is then at most the last stable offset.
	Committed bool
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
	return readSource(log.(sourceLog), b, o, emit)
}

func readSource(s Source, b filter.Filter, o Options, emit func(*chunk) error) error {
	q := Query{Filter: b, Committed: o.Committed, Progress: o.Progress, Usage: o.Usage, Stopped: o.stopped}
	info := s.Info()
	if info.Err != nil {
		return info.Err
	}
	if q.Committed {
		q.To = min(q.To, info.Stable)
	}
	if o.Progress(info.End - info.Start - max(q.To-q.From, 0)); q.From >= q.To {
		return nil
	}
	return s.Read(q, func(batches []byte) error { return splitIntoChunks(batches, q.To, emit) })
}
