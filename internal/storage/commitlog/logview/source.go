package logview

import (
	"errors"
	"log/slog"

	"tidemark/internal/storage/segment"
)

// Source is the part of commitlog.Log that every job uses.
type Source interface {
	Name() string
	Logger() *slog.Logger
	Snapshot(r Range) (*Snapshot, error)
	WithSegment(s *segment.Segment, read func(held *Snapshot, i int) error) error
}

// Interrupted reports whether a job has only failed because its log was changed or closed.
func Interrupted(err error) bool { return errors.Is(err, ErrChanged) || errors.Is(err, ErrClosed) }
