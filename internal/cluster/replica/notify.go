package replica

// A fetch session has one entry for each of its partitions ([SessionPartitions]). An entry is clean if the next fetch
// can skip the partition, and dirty otherwise. A change makes the clean entries of its partition dirty, and wakes the
// fetches that are parked on their sessions.

// Notifications delays the wake-ups of a request that changes several partitions, like Kafka's ActionQueue. A waiting
// fetch would otherwise respond after the first change, and need another round trip for the others. The changes
// themselves are visible at once. The zero value is empty, and a nil pointer delays nothing.
type Notifications struct{ pending []wakeUp }

type wakeUp struct {
	partition *Partition
	watcher   anyWatcher
}

// add is like [Partition.changed], but leaves the wake-ups to Send.
func (n *Notifications) add(p *Partition, wake audience) {
	if n == nil {
		p.changed(wake)
		return
	}
	before := p.changes.Load()
	for _, w := range p.recordChange(make([]anyWatcher, 0, typicalWatchers), wake) {
		// Request A has just made the entry of this parked fetch dirty, and delays the wake-up until Send. If request B
		// now changes the partition, it finds no clean entry through which to wake the fetch. The fetch would have to
		// wait for A, which may block on its next partition. So it watches the partition directly until Send.
		if op, ok := w.(*parkedOp); ok {
			p.watch(op, logEndWatchers)
		}
		n.pending = append(n.pending, wakeUp{p, w})
	}
	// recordChange adds 1, so any other count means a concurrent change, which may have come before the watch.
	if p.changes.Load() != before+1 {
		n.Send()
	}
}

// Send runs the delayed wake-ups. The caller holds no lock.
func (n *Notifications) Send() {
	if n == nil {
		return
	}
	for _, w := range n.pending {
		if op, ok := w.watcher.(*parkedOp); ok {
			w.partition.unwatch(op)
		}
		w.watcher.moved()
	}
	n.pending = nil
}

// markDirty marks the partition dirty in all fetch sessions, and wakes the parked fetches of those in which it was
// clean. It does not wake the watchers. Every change that a fetch could notice must be followed by markDirty, or by
// notify, which includes it. The caller holds no lock.
func (p *Partition) markDirty() { p.changed(noWatchers) }

// notify is like markDirty, and also wakes the watchers. The caller holds no lock.
func (p *Partition) notify() { p.changed(allWatchers) }

// typicalWatchers is the initial capacity of the lists that a change builds. Up to that size, they stay on the stack.
const typicalWatchers = 16

// changed is like markDirty, and also wakes some of the watchers.
func (p *Partition) changed(wake audience) {
	for _, w := range p.recordChange(make([]anyWatcher, 0, typicalWatchers), wake) {
		w.moved()
	}
}

// recordChange marks the partition dirty, and appends the watchers and parked fetches that the caller must wake.
func (p *Partition) recordChange(toWake []anyWatcher, wake audience) []anyWatcher {
	p.watchMu.Lock()
	p.changes.Add(1)
	clean := append(make([]*SessionEntry, 0, typicalWatchers), p.cleanEntries...)
	clear(p.cleanEntries)
	p.cleanEntries = p.cleanEntries[:0]
	toWake = p.watchers.appendTo(toWake, wake)
	p.watchMu.Unlock()
	for _, e := range clean {
		if op := e.markDirty(); op != nil {
			toWake = append(toWake, op)
		}
	}
	return toWake
}
