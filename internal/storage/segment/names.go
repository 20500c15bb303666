package segment

import "tidemark/internal/base/locks"

// nameGuard decides whether a segment may create and remove the timestamp summary and the key index of its base offset.
// These files are never renamed, because Kafka would not know what to do with them after a crash. A segment and its
// replacement therefore use the same names, one after the other.
type nameGuard struct {
	mu    locks.Mutex // held to create, write or remove one of the files, but never to read one
	state nameState
}

type nameState uint8

const (
	namesPending  nameState = iota // the segment has no .log file with the ordinary name
	namesReadOnly                  // the segment comes from [OpenReadOnly], and may not change its directory yet
	namesOwned
	namesReleased // the segment has left the log, or the log is closed; this is final
)

// setSuffix takes the new suffix of the segment's other files.
func (g *nameGuard) setSuffix(suffix string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.state == namesReleased:
	case suffix == "":
		g.state = namesOwned
	default:
		g.state = namesPending
	}
}

// whileOwned calls change if the segment owns the names, and reports whether it does.
func (g *nameGuard) whileOwned(change func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == namesOwned {
		change()
	}
	return g.state == namesOwned
}

func (g *nameGuard) owned() bool { return g.whileOwned(func() {}) }

func (g *nameGuard) is(state nameState) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state == state
}

// release gives up the names. If the segment owns them, it calls cleanUp first.
func (g *nameGuard) release(cleanUp func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state == namesOwned {
		cleanUp()
	}
	g.state = namesReleased
}

// ReleaseNames keeps the remaining users of a closed log from changing the segment's indexes and timestamp summary,
// because the path of the directory may soon belong to another log. It waits for a rebuild that is renaming its files.
func (s *Segment) ReleaseNames() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.names.release(func() {})
}

// disownFiles removes the summary and the key index of a segment that leaves the log.
func (s *Segment) disownFiles() {
	s.names.release(func() {
		s.summary.discardLocked()
		s.KeyIndexFile().removeLocked()
	})
}
