package commitlog

// UpdateHighWatermark tells the log how far its records are replicated. Retention stays below it, and transactions
// that ended above it still hold back the last stable offset.
func (l *Log) UpdateHighWatermark(hw int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.highWatermark.Store(hw)
	l.writer.producers.UpdateHighWatermark(hw)
	l.refreshFirstUnstable()
}

// LastStableOffset is the offset below which every transaction is decided, at most the high watermark hw.
func (l *Log) LastStableOffset(hw int64) int64 {
	if first := l.firstUnstable.Load(); first >= 0 && first < hw {
		return first
	}
	return hw
}

// refreshFirstUnstable takes the first unstable offset over from the producer state. The caller holds mu.
func (l *Log) refreshFirstUnstable() {
	first, ok := l.writer.producers.FirstUnstableOffset()
	if !ok {
		l.firstUnstable.Store(-1)
		return
	}
	l.firstUnstable.Store(max(first, l.StartOffset()))
}
