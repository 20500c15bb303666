package segment

// Finding is something that a request has noticed in a local segment and leaves to a background job. The segment does
// not remember it, so each request reports it again until the work is done.
type Finding struct {
	Kind    FindingKind
	Segment *Segment // not referenced
	Cause   error    // may be nil
}

// FindingKind is the kind of a [Finding]. The zero value means that there is none.
type FindingKind uint8

const (
	// IndexesUnchecked asks for [Segment.BuildIndexes].
	IndexesUnchecked FindingKind = iota + 1
	// KeyIndexUnusable means that the key index is missing, corrupt or outdated.
	KeyIndexUnusable
)

func (e *Env) report(f Finding) {
	if e.Found != nil {
		e.Found(f)
	}
}
