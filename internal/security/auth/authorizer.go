package auth

import (
	"iter"
	"log/slog"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/ordered"
	"tidemark/internal/kafka/protocol"
)

// Unlike in Kafka, a user named * is an ordinary user.

// Options configure an [Authorizer].
type Options struct {
	// Settings turns on ACLs. If it is nil, every client may do everything that ReadOnly allows.
	Settings *Settings
	// ReadOnly rejects every change on disk, even to super users.
	ReadOnly bool
	Audit    *Audit
	// Denied, if set, is called for each rejection that the audit log shows at INFO.
	Denied func(apiKey int16)
}

// Authorizer decides what a client may do, and writes its decisions to the audit log. It is safe for concurrent use.
// A check that is not logged takes no lock and allocates nothing. The zero value allows everything.
type Authorizer struct {
	o      Options
	policy atomic.Pointer[policy]
}

// NewAuthorizer returns an authorizer. With ACLs turned on, it admits only super users until the first call of Change.
func NewAuthorizer(o Options) *Authorizer {
	a := &Authorizer{o: o}
	if a.UsesACLs() {
		a.policy.Store(newPolicy(Settings{SuperUsers: o.Settings.SuperUsers}))
	}
	return a
}

// UsesACLs reports whether ACLs are turned on. Change, ACLs and NumACLs require that.
func (a *Authorizer) UsesACLs() bool { return a.o.Settings != nil }

// Change removes and adds ACLs atomically. Its cost is nearly independent of the total number of ACLs. An ALLOW for a
// CIDR range such as 10.0.0.0/8 applies only if networks is true. A DENY always applies, because Kafka 4.4 enforces it
// at any feature level. Change must not be called concurrently.
func (a *Authorizer) Change(removed, added []ACL, networks bool) {
	p := *a.policy.Load()
	p.Settings = *a.o.Settings
	p.networks = networks
	p.version++
	for _, acl := range added { // add first, so that an ACL in both lists does not change the index
		p.count(acl, 1)
	}
	for _, acl := range removed {
		p.count(acl, -1)
	}
	a.policy.Store(&p)
}

// Loaded reports whether the authorizer is ready to authorize principals other than super users.
func (a *Authorizer) Loaded() bool { return !a.UsesACLs() || a.Version() > 0 }

// Version increases with each Change. The result of a check can be cached as long as the version is unchanged.
func (a *Authorizer) Version() uint64 {
	if p := a.policy.Load(); p != nil {
		return p.version
	}
	return 0
}

// ACLs yields the ACLs in force, sorted.
func (a *Authorizer) ACLs() iter.Seq[ACL] {
	all := a.policy.Load().acls
	return func(yield func(ACL) bool) {
		for r := range ordered.All(all) {
			if !yield(r.ACL) {
				return
			}
		}
	}
}

// NumACLs returns the number of ACLs in force.
func (a *Authorizer) NumACLs() int { return ordered.Len(a.policy.Load().acls) }

// Allowed reports whether c may perform op on r.
func (a *Authorizer) Allowed(c *Context, op Operation, r Resource) bool {
	return a.allowsEverything() || a.check(&required, c, op, r)
}

// AllowedQuietly is like Allowed, but logs a denial only at TRACE. Use it to filter a list, or when another permission
// can grant the same access.
func (a *Authorizer) AllowedQuietly(c *Context, op Operation, r Resource) bool {
	return a.allowsEverything() || a.check(&optional, c, op, r)
}

// AllowedOnAny reports whether c may perform op on at least one resource of type t, which need not exist.
func (a *Authorizer) AllowedOnAny(c *Context, op Operation, t ResourceType) bool {
	return a.allowsEverything() || a.check(&requiredOnAny, c, op, Resource{t, "(any)"})
}

// Operations returns the operations that c may perform on r, with bit n set for operation n (KIP-430).
func (a *Authorizer) Operations(c *Context, r Resource) (bits int32) {
	for _, op := range r.Type.Operations() {
		if a.allowsEverything() || a.check(&informative, c, op, r) {
			bits |= 1 << op
		}
	}
	return bits
}

// DenyingACL returns the ACL that explicitly denies c an operation on r, or nil. It logs nothing.
func (a *Authorizer) DenyingACL(c *Context, op Operation, r Resource) *ACL {
	if p := a.policy.Load(); p != nil {
		if d := p.decide(c, op, r); !d.allowed {
			return d.acl
		}
	}
	return nil
}

// allowsEverything reports whether checks can be skipped.
func (a *Authorizer) allowsEverything() bool { return !a.UsesACLs() && !a.o.ReadOnly }

// checkKind says how a check is decided, and at which levels the audit log shows it.
type checkKind struct {
	decide          func(*policy, *Context, Operation, Resource) decision
	allowed, denied slog.Level
}

const levelTrace = slog.LevelDebug - 4

var (
	required      = checkKind{(*policy).decide, slog.LevelDebug, slog.LevelInfo}
	requiredOnAny = checkKind{(*policy).decideAny, slog.LevelDebug, slog.LevelInfo}
	optional      = checkKind{(*policy).decide, slog.LevelDebug, levelTrace}
	informative   = checkKind{(*policy).decide, levelTrace, levelTrace}
)

// check decides on one operation, and reports the decision to the audit log. The read-only rule comes before the ACLs,
// so it also binds super users.
func (a *Authorizer) check(kind *checkKind, c *Context, op Operation, r Resource) bool {
	// A panic denies access. It must be recovered here, because some checks run in a coordinator and not on the
	// connection's goroutine.
	defer func() {
		if cause := recover(); cause != nil {
			a.o.Audit.checkFailed(cause)
		}
	}()
	d := decision{allowed: !a.o.ReadOnly || onlyReads(c, op, r.Type), rule: "read-only"}
	if d.allowed && a.UsesACLs() {
		d = kind.decide(a.policy.Load(), c, op, r)
	}
	level := kind.denied
	if d.allowed {
		level = kind.allowed
	}
	if level == slog.LevelInfo && a.o.Denied != nil {
		a.o.Denied(c.APIKey)
	}
	if a.o.Audit.enabled(level) {
		a.o.Audit.logDecision(level, c, op, r, d)
	}
	return d.allowed
}

func commitsOffsets(apiKey int16) bool {
	return apiKey == int16(kmsg.OffsetCommit) || apiKey == int16(kmsg.AlterShareGroupOffsets)
}

// onlyReads reports whether an operation changes nothing on disk. Members of a read-only broker's groups join and leave
// in memory, but cannot commit offsets. Such a broker has no transaction coordinator.
func onlyReads(c *Context, op Operation, t ResourceType) bool {
	switch op {
	case Read:
		return t != GroupType || !commitsOffsets(c.APIKey)
	case Describe, DescribeConfigs, DescribeTokens:
		return t != TransactionalIDType
	case ClusterAction:
		return c.APIKey == protocol.KeyNodeRPC
	default:
		return false
	}
}
