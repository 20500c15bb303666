package repair

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/bits"
	"os"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/vfs"
)

// logRepair plans the repair of one segment.
type logRepair struct {
	p       *partitionPlan
	r       *verify.SegmentReport
	name    string // path of the .log file
	file    vfs.File
	size    int64
	removed [][2]int64 // byte ranges [from, to) to remove from the log
	kept    [][2]int64 // byte ranges to save in cut-* files
	patches []batchlog.Patch
}

// logKinds lists the findings that changing the log file can fix.
var logKinds = []verify.Kind{verify.BadBatch, verify.BadChecksum, verify.TornTail, verify.ZeroTail, verify.GarbageTail,
	verify.OffsetOrder, verify.OffsetRange, verify.OffsetGap,
	verify.EpochsWrong}

// planSegment plans the steps for segment i.
func (p *partitionPlan) planSegment(r *verify.SegmentReport, i int) error {
	hasOffsetFindings := p.has(-1, verify.OffsetOrder, verify.OffsetGap, verify.OffsetRange)
	if len(r.Ranges) == 0 && len(r.EpochMismatches) == 0 && !hasOffsetFindings && !p.has(r.Base, indexKinds...) ||
		len(r.Ranges) > verify.MaxRanges {
		return nil
	}
	l := &logRepair{p: p, r: r, name: p.path(layout.FileName(r.Base, layout.Log))}
	f, err := p.fs.Open(l.name)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	l.file, l.size = f, info.Size()
	if err := l.decideRanges(); err != nil {
		return err
	}
	hasLaterBatches := func(w [2]int64) bool { return w[1] < l.size || p.listing.NextBase(i) >= 0 }
	if p.target.IsMetadata() && slices.ContainsFunc(l.removed, hasLaterBatches) {
		return nil // later metadata records depend on the corrupt ones
	}
	if hasOffsetFindings {
		l.decideOffsets(p.listing.NextBase(i))
	}
	l.decideEpochs()
	changed := len(l.removed)+len(l.patches) > 0
	if !changed && !p.has(r.Base, indexKinds...) {
		return nil
	}
	built, err := l.rebuild(newLogView(f, l.size, l.removed, l.patches), i)
	if err != nil || built == nil {
		return err
	}
	if changed {
		l.planHoleMarker(p.listing.NextBase(i) < 0)
		l.planLog()
	}
	if l.mayRemoveMarker() && !l.wrong(layout.TxnIndex) { // only the old entries show how that transaction has ended
		delete(built, layout.TxnIndex)
	}
	l.planIndexes(built, changed)
	return nil
}

// decideRanges decides for each corrupt range whether it is restored or removed.
func (l *logRepair) decideRanges() error {
	for _, b := range l.r.Ranges {
		if !b.Zeros && b.To-b.From <= rawlog.MaxDecodedBytes {
			entry := make([]byte, b.To-b.From)
			if n, err := l.file.ReadAt(entry, b.From); n < len(entry) {
				return errors.Join(err, io.ErrUnexpectedEOF)
			}
			if patches, ok := restoreRange(b, entry); ok {
				l.patches = append(l.patches, patches...)
				l.kept = append(l.kept, [2]int64{b.From, b.To})
				continue
			}
		}
		l.removed = append(l.removed, [2]int64{b.From, b.To})
		if !b.Zeros {
			l.kept = append(l.kept, [2]int64{b.From, b.To})
		}
	}
	return nil
}

// restoreRange returns the patches that restore a corrupt batch, if its offsets are then in order. The checksum does
// not cover the base offset, so a wrong one is corrected only if the batch exactly fills the gap between its neighbors.
func restoreRange(b verify.BadRange, entry []byte) ([]batchlog.Patch, bool) {
	c, ok := batchlog.RestoreBatch(entry, b.From)
	if !ok {
		return nil, false
	}
	copy(entry[c.Pos-b.From:], c.Data)
	h, err := record.ParseHeader(entry)
	if err != nil {
		return nil, false
	}
	delta := h.LastOffset - h.BaseOffset
	switch {
	case h.BaseOffset >= b.Least && h.LastOffset <= b.Most:
		return []batchlog.Patch{c}, true
	case b.Isolated && b.Least+delta == b.Most:
		offset := batchlog.Patch{Pos: b.From, Data: binary.BigEndian.AppendUint64(nil, uint64(b.Least)),
			What: "the base offset that fits between the adjacent batches"}
		return []batchlog.Patch{offset, c}, true
	}
	return nil, false
}

// decideEpochs restores leader epochs that differ from the checkpoint by one bit. If an epoch differs by more, or many
// batches disagree, the checkpoint is more likely to be wrong.
func (l *logRepair) decideEpochs() {
	for _, e := range l.r.EpochMismatches {
		if bits.OnesCount32(uint32(e.Got^e.Want)) != 1 || int64(len(l.r.EpochMismatches)) > 1+l.r.Batches/4 {
			return
		}
	}
	for _, e := range l.r.EpochMismatches {
		if slices.ContainsFunc(l.patches, func(c batchlog.Patch) bool { return c.Pos == e.Pos }) {
			continue // its offset was wrong, not its epoch
		}
		l.patches = append(l.patches, batchlog.Patch{
			// The leader epoch follows the base offset (8 bytes) and the length (4 bytes).
			Pos: e.Pos + 12, Data: binary.BigEndian.AppendUint32(nil, uint32(e.Want)),
			What: "the one flipped bit of the leader epoch",
		})
		l.kept = append(l.kept, [2]int64{e.Pos, e.Pos + record.HeaderSize})
		l.p.keepEpochs = true
	}
}

// decideOffsets restores base offsets that do not fit between the neighboring batches. nextBase is the base offset of
// the next segment, or -1.
//
// For example, the previous batch ends at offset 9, and the next one begins at 20. A batch of ten offsets between them
// must begin at 10, whatever its header says. If there is more room, flippedOffset must find a single candidate.
func (l *logRepair) decideOffsets(nextBase int64) {
	type placed struct {
		record.Header
		pos int64
	}
	var cur placed
	expected := l.r.Base
	checkPrevious := func(next int64) {
		length := cur.LastOffset - cur.BaseOffset + 1
		corrected, ok := flippedOffset(cur.BaseOffset, expected, next-length)
		if next < 0 { // the last batch has no upper bound, so only an impossible offset is corrected
			ok = cur.BaseOffset < expected || cur.LastOffset > l.r.Base+math.MaxInt32
			corrected, ok = expected, ok && bits.OnesCount64(uint64(cur.BaseOffset^expected)) == 1 && !l.p.compacted()
		}
		if cur.Magic < 2 && cur.Codec() != record.None || !ok {
			expected = cur.LastOffset + 1
			return
		}
		l.patches = append(l.patches, batchlog.Patch{Pos: cur.pos,
			Data: binary.BigEndian.AppendUint64(nil, uint64(corrected)), What: "the base offset"})
		l.kept = append(l.kept, [2]int64{cur.pos, cur.pos + record.HeaderSize})
		expected = corrected + length
	}
	sc := record.NewScanner(l.file, 0, l.size)
	for sc.Next() {
		if cur.SizeBytes > 0 {
			checkPrevious(sc.Header().BaseOffset)
		}
		cur = placed{sc.Header(), sc.Pos()}
	}
	if cur.SizeBytes > 0 && sc.Err() == nil {
		checkPrevious(nextBase)
	}
}

// flippedOffset corrects an offset outside [least, most]. It succeeds if the range has only one offset, or only one
// that differs by a single bit.
func flippedOffset(offset, least, most int64) (corrected int64, ok bool) {
	switch {
	case offset >= least && offset <= most:
		return offset, false
	case least == most:
		return least, true
	}
	n := 0
	for bit := range 63 {
		if o := offset ^ 1<<bit; o >= least && o <= most {
			corrected, n = o, n+1
		}
	}
	if o := offset ^ math.MinInt64; o >= least && o <= most {
		corrected, n = o, n+1
	}
	return corrected, n == 1
}

// planHoleMarker makes a replica fetch the removed records from the others, instead of skipping them. A torn
// tail after a crash needs no marker, because the controller does not expect that log to be complete.
//
// A partition's only replica gets a marker if the range may have ended a transaction. The broker then leaves the
// outcome to the operator, instead of taking that of the producer's next transaction.
func (l *logRepair) planHoleMarker(last bool) {
	t := l.p.target
	shutdown, _ := checkpoint.ReadCleanShutdown(l.p.fs, t.LogDir) // verification reports an unreadable marker
	losesRecords := func(b verify.BadRange) bool {
		return slices.Contains(l.removed, [2]int64{b.From, b.To}) && b.Least <= b.Most &&
			(!last || b.To < l.size || shutdown.Found && !b.Zeros)
	}
	marked := int64(-1)
	for _, b := range l.r.Ranges {
		offset := max(b.Least, l.r.Base)
		if t.IsMetadata() || offset == marked {
			continue
		}
		switch replicas := l.p.settings.Replicas(t); {
		case losesRecords(b) && replicas <= 1 && l.mayEndTransaction(b, offset):
			l.planMarkerFile(offset, "", "create it, because the removed bytes may have ended a transaction; choose its "+
				"outcome with tidemark cluster accept-loss")
		case losesRecords(b) && replicas != 1:
			l.planMarkerFile(offset, layout.DiscardedHole,
				"create it, so that the broker fetches the removed records from another replica")
		case replicas == 1 && l.shortensRecordedEnd(b, offset, last):
			l.planMarkerFile(offset, layout.DiscardedHole,
				"create it, so that the broker does not take the shorter file for a loss")
		default:
			continue
		}
		marked = offset
	}
}

// shortensRecordedEnd reports whether the removal of a corrupt range that begins at an offset makes the segment end
// earlier than a checkpoint or the manifest says.
func (l *logRepair) shortensRecordedEnd(b verify.BadRange, offset int64, last bool) bool {
	if b.Least > b.Most || !slices.Contains(l.removed, [2]int64{b.From, l.size}) {
		return false
	}
	if !last {
		return slices.Contains(l.p.listing.Others, layout.ManifestFile)
	}
	dir, _ := dataloss.ReadDir(l.p.fs, l.p.target.LogDir, func(string, error) {}) // verification reports the errors
	return dir.Reached(l.p.target.TopicPartition()).Offset > offset
}

// mayRemoveMarker reports whether a removed range that batches follow may have ended a transaction.
func (l *logRepair) mayRemoveMarker() bool {
	isLast := l.r.Base == l.p.listing.Logs[len(l.p.listing.Logs)-1]
	return slices.ContainsFunc(l.r.Ranges, func(b verify.BadRange) bool {
		return slices.Contains(l.removed, [2]int64{b.From, b.To}) && b.Least <= b.Most && (b.To < l.size || !isLast) &&
			l.mayEndTransaction(b, max(b.Least, l.r.Base))
	})
}

// mayEndTransaction reports whether a transaction is open at a corrupt range that begins at an offset, unless the range
// is a single batch that is too large for a marker.
func (l *logRepair) mayEndTransaction(b verify.BadRange, offset int64) bool {
	size := b.To - b.From
	if h, err := batchlog.HeaderAt(l.file, b.From, l.size); err == nil && int64(h.SizeBytes) == size &&
		size != segment.MarkerBytes && !h.IsControl() {
		return false
	}
	start, _ := l.p.goodSnapshot([]int64{l.r.Base + 1})
	t := l.p.target
	state, err := rawlog.ReplayTo(l.p.fs, t.Dir, t.TopicPartition(), start, offset, rawlog.AlreadyReported)
	return err != nil || slices.ContainsFunc(state.Producers(), func(e producerstate.Entry) bool {
		return e.CurrentTxnFirstOffset >= 0
	})
}

func (l *logRepair) planMarkerFile(offset int64, content, what string) {
	name := l.p.path(layout.HoleMarkerName(offset))
	l.p.steps = append(l.p.steps, step{
		action: Action{File: name, What: what},
		do:     func(fsys vfs.FS) error { return vfs.WriteFileAtomic(fsys, name, []byte(content)) },
	})
}

// planLog plans to save the old bytes and then change the log.
func (l *logRepair) planLog() {
	for _, k := range l.kept {
		name := l.p.path(segment.CutName(l.r.Base, k[0]))
		l.p.steps = append(l.p.steps, step{
			action: Action{File: l.name, What: fmt.Sprintf("save %d bytes from position %d", k[1]-k[0], k[0]), Kept: name,
				WriteBytes: k[1] - k[0]},
			do: func(fsys vfs.FS) error { return backUpRange(fsys, l.name, name, k[0], k[1]) },
		})
	}
	view := newLogView(nil, l.size, l.removed, l.patches)
	action := Action{File: l.name, What: l.changeText()}
	if !view.inPlace() {
		action.WriteBytes = view.size
	}
	l.p.steps = append(l.p.steps, step{action: action, do: l.change})
	base := l.r.Base
	l.p.markFixed(func(f verify.Finding) bool {
		return f.File == l.name && (f.Base == base || f.Kind == verify.OffsetGap || f.Kind == verify.EpochsWrong) &&
			slices.Contains(logKinds, f.Kind)
	})
}

func (l *logRepair) changeText() string {
	text := ""
	for _, c := range l.patches {
		text += fmt.Sprintf("; restore %s at position %d", c.What, c.Pos)
	}
	for _, w := range l.removed {
		if w[1] == l.size {
			text += fmt.Sprintf("; truncate it at %d", w[0])
		} else {
			text += fmt.Sprintf("; remove the %d bytes from position %d", w[1]-w[0], w[0])
		}
	}
	return text[2:]
}

// change writes the repaired log. It removes the indexes first, so that after a crash the broker rebuilds them instead
// of using stale positions.
func (l *logRepair) change(fsys vfs.FS) error {
	dir := l.p.target.Dir
	for _, name := range DerivedFiles(l.r.Base) {
		if err := fsys.Remove(l.p.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	f, err := fsys.OpenFile(l.name, os.O_RDWR, 0o644)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return errors.Join(err, f.Close())
	}
	view := newLogView(f, l.size, l.removed, l.patches)
	if view.inPlace() {
		err = errors.Join(patchInPlace(f, l.patches, view.size), f.Close())
	} else {
		err = errors.Join(writeCopy(fsys, l.name+segment.TemporarySuffix, view), f.Close())
		if err == nil {
			err = fsys.Chtimes(l.name+segment.TemporarySuffix, info.ModTime())
		}
		if err == nil {
			err = fsys.Rename(l.name+segment.TemporarySuffix, l.name)
		}
		if err != nil {
			_ = fsys.Remove(l.name + segment.TemporarySuffix) // if this fails too, the next startup removes the file
		}
	}
	if err != nil {
		return err
	}
	return errors.Join(fsys.Chtimes(l.name, info.ModTime()), fsys.SyncDir(dir))
}

// patchInPlace patches, truncates and syncs a log. After an error it restores the old bytes, because the next repair
// would otherwise find the patches in the page cache and take the log for intact.
func patchInPlace(f vfs.File, patches []batchlog.Patch, size int64) (err error) {
	for _, c := range patches {
		old := make([]byte, len(c.Data))
		if _, err := f.ReadAt(old, c.Pos); err != nil {
			return err
		}
		defer func() {
			if err != nil {
				_, _ = f.WriteAt(old, c.Pos) // the first error takes precedence
			}
		}()
		if _, err := f.WriteAt(c.Data, c.Pos); err != nil {
			return err
		}
	}
	return errors.Join(f.Truncate(size), f.Sync())
}

// writeCopy writes the repaired segment to a file and syncs it.
func writeCopy(fsys vfs.FS, name string, view *logView) error {
	out, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	if err := segment.CopyRange(out, view, 0, view.size); err != nil {
		return errors.Join(err, out.Close())
	}
	return errors.Join(out.Sync(), out.Close())
}

// backUpRange saves the bytes [from, to) of a file in the named cut-* file.
func backUpRange(fsys vfs.FS, log, name string, from, to int64) error {
	in, err := fsys.Open(log)
	if err != nil {
		return err
	}
	_, err = segment.SaveCutFile(fsys, in, name, from, to)
	return errors.Join(err, in.Close())
}
