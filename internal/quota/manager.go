package quota

import (
	"sync/atomic"
	"time"

	"tidemark/internal/metadata"
)

// Options configure a [Manager]. All fields are required.
type Options struct {
	Windows         Windows // of byte and request quotas
	MutationWindows Windows
	Clock           func() time.Time
}

// Manager holds the quotas and the accounts of a broker. It is safe for concurrent use.
type Manager struct {
	limits  atomic.Pointer[[Kinds]limits]
	ledgers [Kinds]ledger
	stats   stats
}

// NewManager returns a manager without quotas.
func NewManager(o Options) *Manager {
	m := &Manager{}
	began := o.Clock()
	for kind := range Kinds {
		m.ledgers[kind].windows = o.Windows
		m.ledgers[kind].now = func() int64 { return o.Clock().Sub(began).Milliseconds() }
	}
	m.ledgers[Mutation].windows = o.MutationWindows
	return m
}

// Apply replaces the quotas with those of an image. What clients have already used counts against the new limits.
func (m *Manager) Apply(image *metadata.Image) {
	all := limitsOf(image)
	m.limits.Store(all)
	for kind := range Kinds {
		if all == nil || len(all[kind]) == 0 {
			m.ledgers[kind].clear()
		}
	}
}

// Active reports whether any user or client has a quota. A nil manager has none.
func (m *Manager) Active() bool { return m != nil && m.limits.Load() != nil }

// Account returns the account that a client is charged to.
func (m *Manager) Account(kind Kind, c Client) Account {
	all := m.limits.Load()
	if all == nil {
		return Account{}
	}
	limit, owner := all[kind].find(c)
	if limit <= 0 {
		return Account{}
	}
	return Account{ledger: &m.ledgers[kind], owner: owner.shortened(), limit: limit}
}
