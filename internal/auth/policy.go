package auth

import "slices"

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
}

func newPolicy(s Settings, acls []ACL, ranges bool) *policy {
	slices.SortFunc(acls, ACL.Compare)
	p := &policy{Settings: s, acls: acls, ranges: ranges}
	for i := range acls {
		if acl := &acls[i]; Known(acl.Type) { // a later Kafka may add types, which no request here uses
			p.byType[acl.Type].add(acl, ranges)
		}
	}
	for i := range p.byType {
		p.byType[i].link()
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
	first, end := p.byType[r.Type].chain(r.Name)
	if acl := first.find(c, op, end); acl != nil {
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
