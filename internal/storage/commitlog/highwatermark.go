package commitlog

// UpdateHighWatermark records how far the log is replicated. Retention deletes only below hw, and a transaction that
// ended above hw still holds back the last stable offset. The caller keeps hw between the log start and the log end;
// that is not checked.
func (l *Log) UpdateHighWatermark(hw int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.highWatermark.Store(hw)
	l.writer.producers.UpdateHighWatermark(hw)
	l.refreshFirstUnstable()
}

// LastStableOffset returns the offset below which every transaction is decided, capped at the high watermark hw.
func (l *Log) LastStableOffset(hw int64) int64 {
	if first := l.firstUnstable.Load(); first >= 0 && first < hw {
		return first
	}
	return hw
}

// refreshFirstUnstable publishes the first unstable offset, so that readers need no lock. The caller holds mu.
func (l *Log) refreshFirstUnstable() {
	first, ok := l.writer.producers.FirstUnstableOffset()
	if !ok {
		l.firstUnstable.Store(-1)
		return
	}
	l.firstUnstable.Store(max(first, l.StartOffset()))
}
