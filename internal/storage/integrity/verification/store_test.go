package verification_test

import (
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// The changes would deadlock if a lock were held while a seal is computed.
func TestSealIsRejectedAfterAChange(t *testing.T) {
	for name, change := range map[string]func(*logtest.Log, *segment.Segment) error{
		"none":       func(*logtest.Log, *segment.Segment) error { return nil },
		"close":      func(l *logtest.Log, _ *segment.Segment) error { return l.Close() },
		"truncation": func(l *logtest.Log, _ *segment.Segment) error { return l.TruncateTo(1) },
		"edit": func(l *logtest.Log, s *segment.Segment) error {
			l.Seals().Exclude([]*segment.Segment{s})
			return nil
		},
	} {
		l := logtest.Open(t, nil)
		l.AddSegments(2)
		must.Succeed(t, l.Seals().Invalidate(3))
		held := must.Value(l.Snapshot(logview.At(3)))
		l.Intercept = func(op faultfs.Op, file string) error {
			if op == faultfs.ReadAt && strings.HasSuffix(file, layout.Log) {
				l.Intercept = nil
				must.Succeed(t, change(l, held.Segments[1]))
			}
			return nil
		}
		l.Seals().Renew(held.Segments[1])
		held.Release()
		if _, sealed := must.Value(verification.Read(l.Disk, l.Dir()))[3]; sealed != (name == "none") || l.Intercept != nil {
			t.Errorf("%s: sealed is %t", name, sealed)
		}
	}
}

func TestRewriteKeepsAConcurrentInvalidation(t *testing.T) {
	l := logtest.Open(t, nil)
	l.AddSegments(2)
	l.Intercept = func(op faultfs.Op, _ string) error {
		if op == faultfs.ReadAt {
			l.Intercept = nil
			must.Succeed(t, l.Seals().Invalidate(3))
		}
		return nil
	}
	for range 100 {
		must.Succeed(t, l.Seals().Invalidate(99))
	}
	if stored := must.Value(verification.Read(l.Disk, l.Dir())); len(stored) != 1 || stored[0].SizeBytes == 0 {
		t.Errorf("seals %v, want that of segment 0 alone", stored)
	}
}

func TestRewriteKeepsTheHighestCompactedOffset(t *testing.T) {
	l := logtest.Open(t, nil)
	l.AddSegments(2)
	must.Succeed(t, l.Seals().RaiseCompactedTo(6))
	must.Succeed(t, l.Seals().RaiseCompactedTo(3))
	for range 100 {
		must.Succeed(t, l.Seals().Invalidate(99))
	}
	if got := must.Value(verification.CompactedTo(l.Disk, l.Dir())); got != 6 {
		t.Errorf("compacted to %d, want 6", got)
	}
}
