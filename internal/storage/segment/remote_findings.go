package segment

import "sync"

// findings are what calls have learned about a remote segment at some cost. A remote segment lives for one call, so
// without them each fetch would report the same damage, or download the whole log for the same wrong index. Objects
// never change, so findings never go stale.
type findings struct {
	name    string // of the files
	damage  *damageList
	mending *mending

	cutAt, cutPos int64 // the offset of a cut, or 0, and its position

	openTxn      int64 // see [Segment.OpenTxnAtEnd]
	openTxnKnown bool
}

// findingsState holds the findings about the remote segments of one log. Its mutex is never held during I/O.
type findingsState struct {
	mu     sync.Mutex
	byBase map[int64]findings
}

// The limits of a log's findings. A mending takes up to 330 KB. Whatever is dropped is merely found again.
const (
	maxFindings = 256
	maxMendings = 4
)

func (s *Segment) findings() findings {
	all := &s.env.findings
	all.mu.Lock()
	defer all.mu.Unlock()
	if f, ok := all.byBase[s.base]; ok && f.name == s.remote.Files.String() {
		return f
	}
	return findings{}
}

func (s *Segment) note(change func(*findings)) {
	all, name := &s.env.findings, s.remote.Files.String()
	all.mu.Lock()
	defer all.mu.Unlock()
	f := all.byBase[s.base]
	if f.name != name {
		f = findings{name: name}
	}
	change(&f)
	if all.byBase == nil {
		all.byBase = make(map[int64]findings)
	}
	delete(all.byBase, s.base)
	all.makeRoom(f.mending != nil)
	all.byBase[s.base] = f
}

// makeRoom drops arbitrary findings, but a mending only for another one.
func (all *findingsState) makeRoom(forMending bool) {
	if len(all.byBase) < maxFindings && !forMending {
		return
	}
	mendings := 0
	for base, f := range all.byBase {
		if f.mending != nil {
			mendings++
		}
		if f.mending == nil && len(all.byBase) >= maxFindings || f.mending != nil && forMending && mendings >= maxMendings {
			delete(all.byBase, base)
		}
	}
}
