package segment

import "tidemark/internal/layout"

// Former names.
const (
	LogSuffix   = layout.Log
	IndexSuffix = layout.OffsetIndex
	TimeSuffix  = layout.TimeIndex
	TxnSuffix   = layout.TxnIndex
)

// Former names.
type (
	Mark = Savepoint
	Way  = Trace
)

// Name is a former name.
func Name(base int64, suffix string) string { return layout.FileName(base, suffix) }

// Distrust is a former name.
func (s *Segment) Distrust() { s.RequireRebuild() }

// MarkSealed is a former name.
func (s *Segment) MarkSealed() { s.SetSealed() }

// Rest is a former name.
func (s *Segment) Rest() error { return s.Unload() }

// Doom is a former name.
func (s *Segment) Doom() error { return s.Delete() }

// Doomed is a former name.
func (s *Segment) Doomed() bool { return s.Deleted() }

// Claim is a former name.
func (s *Segment) Claim(next, least int64) (int64, bool, error) { return s.PeekLargest(next, least) }

// Mark is a former name.
func (s *Segment) Mark() (Savepoint, error) { return s.Savepoint() }

// Grow is a former name.
func (s *Segment) Grow(next int64) error { return s.Activate(next) }
