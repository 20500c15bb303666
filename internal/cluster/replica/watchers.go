package replica

// Watcher is notified when the log end, a watermark, the last stable offset or the role of a partition changes.
type Watcher struct {
	// Moved runs on the goroutine that made the change, with no lock held. It must not block.
	Moved func()
}

func (w *Watcher) moved() { w.Moved() }

// anyWatcher is a [Watcher], a parkedWatch or a parkedOp. The separate types avoid allocating a closure for each
// partition of each waiting request.
type anyWatcher interface{ moved() }

// audience selects the watchers that a change wakes. Each includes the ones before it.
type audience int

const (
	noWatchers audience = iota
	// logEndWatchers leaves out the appends that wait for their acknowledgment. A later append cannot complete them, and
	// waking them for it would cost time quadratic in the number of requests in flight.
	logEndWatchers
	allWatchers
)

func allWatchersIf(moved bool) audience {
	if moved {
		return allWatchers
	}
	return noWatchers
}

// watcherSet holds each watcher of a partition under the smallest audience that includes it. The zero value is empty.
type watcherSet [allWatchers + 1]map[anyWatcher]struct{}

func (s *watcherSet) add(w anyWatcher, a audience) {
	if s[a] == nil {
		s[a] = map[anyWatcher]struct{}{}
	}
	s[a][w] = struct{}{}
}

func (s *watcherSet) remove(w anyWatcher) {
	for _, members := range s {
		delete(members, w)
	}
}

func (s *watcherSet) appendTo(list []anyWatcher, a audience) []anyWatcher {
	for _, members := range s[:a+1] {
		for w := range members {
			list = append(list, w)
		}
	}
	return list
}

// Watch calls w.Moved after every change, until Unwatch.
func (p *Partition) Watch(w *Watcher) { p.watch(w, logEndWatchers) }

// Unwatch unregisters w.
func (p *Partition) Unwatch(w *Watcher) { p.unwatch(w) }

func (p *Partition) watch(w anyWatcher, a audience) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	p.watchers.add(w, a)
}

func (p *Partition) unwatch(w anyWatcher) {
	p.watchMu.Lock()
	defer p.watchMu.Unlock()
	p.watchers.remove(w)
}
