package targetconfig

// Overdue decides about records that are past the retention of a target whose running source has no longer one. Brokers
// delete only whole segments, from the start of a log, so an ordinary source has such records too, and its copy keeps
// them about as long. That changes if the copy lacks the newer timestamps that hold them, such as those of transaction
// markers, or has smaller segments. So Overdue follows how each of the two topics rolls the batches of a partition.
//
// A client cannot see the source's real segments. One may be larger than today's configs allow, or have a newer
// timestamp below the log start offset. But a source that still has a segment that seems to have expired long ago must
// have such a reason, and then counts as keeping all its records.
type Overdue struct {
	source, target expiringLog
	earlier        expiringLog // the source at a time since which its broker has certainly applied the retention
	copied         int64       // batches so far
}

// expiringLog finds the segments at the start of a log whose timestamps are all before keptMs.
type expiringLog struct {
	segmentMs, segmentBytes, keptMs int64

	firstMs, bytes int64 // of the last segment
	kept           bool  // the last segment stays, and so do all later ones
	expired        int64 // the number of copied batches before that segment
}

func newExpiringLog(c Configs, keptMs int64) expiringLog {
	return expiringLog{segmentMs: c.Number("segment.ms"), segmentBytes: c.Number("segment.bytes"), keptMs: keptMs}
}

func (l *expiringLog) add(ms, bytes, copiedBefore int64) {
	if l.kept {
		return
	}
	tooLate := l.segmentMs >= 0 && ms-l.firstMs > l.segmentMs
	tooLarge := l.segmentBytes >= 0 && l.bytes+bytes > l.segmentBytes
	if l.bytes == 0 || tooLate || tooLarge {
		l.firstMs, l.bytes, l.expired = ms, 0, copiedBefore
	}
	l.bytes += bytes
	l.kept = ms >= l.keptMs || ms < 0 // without timestamps, a segment is as old as its file
}

// Overdue returns nil if the configs and the first record of the partition are enough for [Topic.ToKeep].
func (t Topic) Overdue(partition Records) *Overdue {
	if t.AllowDeletion || t.keepsLess(timeKey) || !t.expiresSoon(partition) {
		return nil
	}
	// The difference allows for a marker that is slightly newer than the records of its transaction.
	nowMs, graceMs, source := t.Now.UnixMilli(), t.graceMs(), t.Source.Configs
	return &Overdue{source: newExpiringLog(source, nowMs+graceMs-source.retention(timeKey)),
		earlier: newExpiringLog(source, nowMs-gracePeriod.Milliseconds()-source.retention(timeKey)),
		target:  newExpiringLog(t.Configs, nowMs+graceMs/2-t.Configs.retention(timeKey))}
}

// PastLag is like [Topic.Overdue], but for min.compaction.lag.ms, which also applies to whole segments from the start
// of a log. The caller adds only the batches from the first timestamp that reaches [Overdue.KeptMs], all of which the
// source protects. PastLag returns nil if the configs are enough for [Topic.ToKeep].
func (t Topic) PastLag() *Overdue {
	lag := t.Source.Configs.Number(minLagKey)
	if t.AllowDeletion || t.replacesTimestamps() || !t.Configs.Compacts() || !t.Source.Configs.Compacts() || lag <= 0 ||
		t.compactsSooner(minLagKey) {
		return nil
	}
	nowMs, graceMs := t.Now.UnixMilli(), min(lag/2, gracePeriod.Milliseconds())
	source := expiringLog{keptMs: nowMs + graceMs - lag, kept: true}
	return &Overdue{source: source, earlier: source,
		target: newExpiringLog(t.Configs, nowMs+graceMs/2-t.Configs.Number(minLagKey))}
}

// KeptMs returns the earliest timestamp that makes the source keep its record and all that follow it.
func (o *Overdue) KeptMs() int64 { return o.source.keptMs }

// AddStored notes the next batch of the source, copied or not, by its largest timestamp.
func (o *Overdue) AddStored(ms, bytes int64) {
	o.source.add(ms, bytes, o.copied)
	o.earlier.add(ms, bytes, o.copied)
}

// outlastsRetention reports whether the source should have deleted its first segment long ago.
func (o *Overdue) outlastsRetention() bool { return !o.earlier.kept || o.earlier.expired > 0 }

// AddCopied notes that the target gets records of the last stored batch, by their largest timestamp.
func (o *Overdue) AddCopied(ms, bytes int64) {
	o.target.add(ms, bytes, o.copied)
	o.copied++
}

// Done reports whether later batches cannot change the result.
func (o *Overdue) Done() bool {
	if o.target.expired > o.source.expired {
		return o.source.kept
	}
	return o.target.kept
}

// ExpiresEarly is the value for [Records.ExpiresEarly] or [Records.CompactsEarly], after all batches or once
// [Overdue.Done] is true.
func (o *Overdue) ExpiresEarly() bool {
	deleted := o.copied
	if o.target.kept {
		deleted = o.target.expired
	}
	if o.outlastsRetention() {
		return deleted > 0
	}
	return o.source.kept && o.source.expired < deleted
}
