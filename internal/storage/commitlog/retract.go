package commitlog

// lockForAppend locks mu and makes sure that the log may be appended to. It releases mu while it calls retract. The
// caller unlocks mu even after an error.
func (l *Log) lockForAppend() error {
	l.mu.Lock()
	for {
		config := l.config()
		if err := l.writable(); err != nil || l.writer.retractedFor == config {
			return err
		}
		generation := l.Generation()
		l.mu.Unlock()
		err := l.retract()
		l.mu.Lock()
		if err != nil {
			return err
		}
		if l.Generation() == generation { // otherwise a truncation or an edit may have lowered an offset again
			l.writer.retractedFor = config
		}
	}
}

// retract removes all references to records beyond the log end from the checkpoints and verification records. It must
// precede the first append after Open, a truncation or a config change. The caller holds no lock.
//
// For example, after a truncation from 100 to 80, the checkpointed recovery point may still be 100. If the log appended
// new records at 80 and then crashed, recovery would take them for durable. Waiting for that append lets the
// truncations of many logs share one checkpoint write.
func (l *Log) retract() error {
	var err error
	if l.o.Kind.InCluster() { // only a replica fills the same offsets again
		err = l.seals.InvalidateFrom(l.ActiveBaseOffset())
	}
	if err == nil && l.o.Retract != nil {
		err = l.o.Retract(l)
	}
	if err != nil {
		return l.failUnlessFull("correct the checkpoints and verification records of "+l.name, err)
	}
	return nil
}
