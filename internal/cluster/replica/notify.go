package replica

// Notifications delays the wake-ups of a request that changes several partitions, like Kafka's ActionQueue. A waiting
// fetch would otherwise respond after the first change, and need another round trip for the others. The changes
// themselves are visible at once. The zero value is empty, and a nil pointer delays nothing.
type Notifications struct{ pending []anyWatcher }

// add is like [Partition.changed].
func (n *Notifications) add(p *Partition, moved bool) {
	if n == nil {
		p.changed(moved)
		return
	}
	n.pending = p.recordChange(n.pending, moved)
}

// Send runs the delayed wake-ups. The caller holds no lock.
func (n *Notifications) Send() {
	if n == nil {
		return
	}
	for _, w := range n.pending {
		w.moved()
	}
	n.pending = nil
}

// markDirty marks the partition dirty in all fetch sessions. Every change that a fetch could notice must be followed by
// markDirty, or by notify, which includes it. The caller holds no lock.
func (p *Partition) markDirty() { p.changed(false) }

func (p *Partition) notify() { p.changed(true) }

// typicalWatchers is the capacity of lists that should stay on the stack.
const typicalWatchers = 16

// changed notifies the fetch sessions of a change. If moved is set, it also notifies the watchers.
func (p *Partition) changed(moved bool) {
	for _, w := range p.recordChange(make([]anyWatcher, 0, typicalWatchers), moved) {
		w.moved()
	}
}

// recordChange marks the partition dirty, and appends the watchers and parked fetches that the caller must wake.
func (p *Partition) recordChange(toWake []anyWatcher, moved bool) []anyWatcher {
	p.watchMu.Lock()
	p.changes.Add(1)
	clean := append(make([]*SessionEntry, 0, typicalWatchers), p.cleanEntries...)
	clear(p.cleanEntries)
	p.cleanEntries = p.cleanEntries[:0]
	if moved {
		for w := range p.watchers {
			toWake = append(toWake, w)
		}
	}
	p.watchMu.Unlock()
	for _, e := range clean {
		if op := e.markDirty(); op != nil {
			toWake = append(toWake, op)
		}
	}
	return toWake
}
