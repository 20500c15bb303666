package commitlog

import (
	"fmt"
	"time"

	"tidemark/vfs"
)

// Former names.
type (
	Doubt     = RetentionWarning
	DoubtKind = WarningKind
)

type formerTrace struct{ TimeEntryTimestamp, TimeEntryOffset, OffsetEntryOffset, IndexEntryOffset, Position int64 }

func (t *Trace) fillFormer() {
	e := t.OffsetEntry
	t.formerTrace = formerTrace{t.TimeEntry.Timestamp, t.TimeEntry.Offset, e.Offset, e.Offset, e.Pos}
}

// RetentionDoubts is a former name.
func (l *Log) RetentionDoubts(now time.Time) ([]Doubt, error) { return l.RetentionWarnings(now) }

// RestSegment is a former name.
func (l *Log) RestSegment(base int64) error { return l.UnloadSegment(base) }

// PassOver is replaced by OffsetForTimeOnce.
func (l *Log) PassOver(int64) error { return l.LoadMaxima() }

// OpenTolerant is replaced by OpenReader.
func OpenTolerant(o Options) (*Log, error) {
	o.FS, o.Files, o.Pages = vfs.Overlay(o.FS), nil, nil
	l := new(Log)
	l.init(o)
	l.offline = true
	if err := l.loadOffline(); err != nil {
		return nil, fmt.Errorf("open log %s: %w", l.name, err)
	}
	return l, nil
}
