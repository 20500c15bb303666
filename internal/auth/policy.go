package auth

import (
	"slices"

	"tidemark/internal/sorting"
)

// Settings are the settings of Kafka's StandardAuthorizer.
type Settings struct {
	// SuperUsers may do everything, even what an ACL denies.
	SuperUsers []Principal
	// AllowIfNoACL opens the resources that no ACL applies to, whatever principal the ACL names.
	AllowIfNoACL bool
}

// policy decides from one set of ACLs. It never changes.
type policy struct {
	Settings
	acls   []ACL // sorted
	ranges bool
	byType [UserType + 1]index

	// ballast is never read. A broker's heap is so small that it is collected many times a second, and 1 000 ACLs
	// nearly double the work each time. A heap that looks larger is collected less often, which makes up for that.
	ballast []byte
}

// ballastFor returns 2 KiB for each ACL, in whole MiB and at most 4 MiB. It keeps the previous ballast if that fits.
func ballastFor(acls int, previous []byte) []byte {
	if size := min((acls+256)/512, 4) << 20; size != len(previous) {
		return make([]byte, size)
	}
	return previous
}

func newPolicy(s Settings, acls []ACL, ranges bool) *policy {
	sorting.By(acls, ACL.Compare)
	p := &policy{Settings: s, acls: acls, ranges: ranges}
	first := 0
	for i, acl := range acls {
		if i+1 < len(acls) && acls[i+1].Type == acl.Type {
			continue
		}
		if Known(acl.Type) { // a later Kafka may add types, which no request here uses
			p.byType[acl.Type] = newIndex(acls[first:i+1], ranges)
		}
		first = i + 1
	}
	return p
}

// decision is the answer to a check, with its cause for the audit log.
type decision struct {
	allowed bool
	acl     *ACL   // the ACL that decided, or nil
	rule    string // the cause if no ACL decided
}

func (d decision) cause() string {
	if d.acl != nil {
		return d.acl.String()
	}
	return d.rule
}

func (p *policy) decide(c *Context, op Operation, r Resource) decision {
	if slices.Contains(p.SuperUsers, c.Principal) {
		return decision{allowed: true, rule: "super-user"}
	}
	x := &p.byType[r.Type]
	first, end := x.chain(r.Name)
	if acl := x.find(c, op, first, end); acl != nil {
		return decision{allowed: acl.Permission == Allow, acl: acl}
	}
	return decision{allowed: first == end && p.AllowIfNoACL, rule: "default"}
}

// decideAny decides whether op is allowed on some resource of r's type.
//
// Kafka: it first asks about a resource with this fixed name, which settles super users and AllowIfNoACL.
func (p *policy) decideAny(c *Context, op Operation, r Resource) decision {
	d := p.decide(c, op, Resource{r.Type, "hardcode"})
	if d.allowed {
		return d
	}
	if acl := p.byType[r.Type].findAny(c, op); acl != nil {
		return decision{allowed: true, acl: acl}
	}
	return d
}
