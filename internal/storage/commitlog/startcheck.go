package commitlog

// UnconfirmedStart returns an offset below which the records may have been deleted, or 0. It is uncontested if no file
// contradicts it. [Log.AdoptStart] decides the matter.
func (l *Log) UnconfirmedStart() (offset int64, uncontested bool) {
	if u := l.start().Unconfirmed(); u.Offset > l.StartOffset() {
		return u.Offset, u.Uncontested
	}
	return 0, false
}

// rejectUnconfirmedStart forgets an unconfirmed offset above the true log start offset.
func (l *Log) rejectUnconfirmedStart(start int64) {
	if offset, _ := l.UnconfirmedStart(); start < 0 || offset <= start {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.start()
	l.o.Logger.Warn("ignoring a stored log start offset that the other replicas do not have", "stored",
		s.Unconfirmed().Offset, "start", start)
	l.setStart(s.RejectAbove(start))
}

// MaxCheckpointedStart returns the highest log start offset that a checkpoint may have for this log.
func (l *Log) MaxCheckpointedStart() int64 {
	offset, _ := l.FlushedStart()
	return max(offset, l.StartOffset())
}
