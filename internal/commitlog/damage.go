package commitlog

import "sync/atomic"

// Kafka's recovery begins with the segment that holds the recovery point, and deletes all from the first bad batch on.
// So damage that is known must lie in a segment below that one, on the disk too: appends go on in a new segment, and
// what lies before it is made durable, so that the recovery point can move there.

// damageState records how far the known damage has been isolated. It needs no lock.
type damageState struct {
	noticed            atomic.Int64 // the value of Env.Damages for which isolateDamage was last scheduled
	savedRecoveryPoint atomic.Int64 // the last recovery point known to be in the checkpoint file
}

// pastDamage does so for what an opening has found. After a clean stop all is durable already.
func (l *Log) isolateDamageAtOpen() error {
	l.damage.noticed.Store(l.env.Damages())
	l.damage.savedRecoveryPoint.Store(l.o.RecoveryPoint)
	if l.o.Clean || l.o.Gapless || !l.damagedFrom(l.o.RecoveryPoint) {
		return nil
	}
	return l.Flush()
}

// damagedFrom reports whether damage is known in the segment that holds an offset, or behind it.
func (l *Log) damagedFrom(offset int64) bool {
	v := l.view.Load()
	for _, s := range v.segments[max(v.floor(offset), 0):] {
		if s.Damaged() {
			return true
		}
	}
	return false
}

// notice has the background leave damage behind that a reader has come upon. The caller holds no lock.
func (l *Log) noticeDamage() {
	seen := l.env.Damages()
	if l.damage.noticed.Load() == seen || l.damage.noticed.Swap(seen) == seen || l.o.Gapless {
		return
	}
	l.background([]func(){l.isolateDamage})
}

// leaveDamage starts a new segment when the active one is damaged, makes the others durable, and has the recovery point
// written down.
func (l *Log) isolateDamage() {
	if !l.damagedFrom(l.damage.savedRecoveryPoint.Load()) {
		return
	}
	base, err := l.rollIfDamaged()
	if err == nil {
		err = l.flushTo(base, false)
	}
	if err != nil {
		l.o.Logger.Warn("leave damage behind", "error", err)
		return
	}
	if l.o.Save != nil {
		l.o.Save()
	}
	l.damage.savedRecoveryPoint.Store(l.RecoveryPoint())
}

// leaveActive rolls the active segment if it is damaged, and returns the base of the one that is active then.
func (l *Log) rollIfDamaged() (int64, error) {
	l.mu.Lock()
	defer l.unlock()
	err := l.writable()
	if err == nil {
		err = l.rollIfDamagedLocked()
	}
	if err != nil {
		return 0, l.failUnlessFull("roll "+l.name, err)
	}
	return l.view.Load().active().BaseOffset(), nil
}

// rollDamaged rolls the active segment if it is damaged. The caller holds mu.
func (l *Log) rollIfDamagedLocked() error {
	v := l.view.Load()
	if l.o.Gapless || v.endPos == 0 || !v.active().Damaged() {
		return nil
	}
	return l.roll(v.end)
}
