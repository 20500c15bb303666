package auth

import (
	"slices"
	"strings"
)

// node holds the rules of one pattern.
type node struct {
	pattern Pattern
	rules   rules
	// wider is the narrowest other pattern that covers all names of this one: a prefix, or else the wildcard. The
	// chain of these links therefore visits exactly the patterns that apply to a name.
	wider *node
}

// index holds the ACLs of one resource type.
type index struct {
	acls     []ACL
	hosts    []hosts
	literals map[string]*node
	prefixes []*node // sorted by name
	wildcard *node
	all      rules
}

// newIndex indexes ACLs of one type, which must be in the order of [ACL.Compare].
func newIndex(acls []ACL, ranges bool) index {
	x := index{acls: acls, literals: map[string]*node{}}
	byPattern, first := x.makeRules(ranges), 0
	x.all = slices.Clone(byPattern)
	x.all.sort()
	for i, acl := range acls {
		if i+1 < len(acls) && acls[i+1].Pattern == acl.Pattern {
			continue
		}
		n := &node{pattern: acl.Pattern, rules: byPattern[first : i+1]}
		n.rules.sort()
		if first = i + 1; acl.PatternType == Prefixed {
			x.prefixes = append(x.prefixes, n)
		} else {
			x.literals[acl.Name] = n
		}
	}
	x.link()
	return x
}

// makeRules returns a rule for each ACL, in their order, and fills x.hosts.
func (x *index) makeRules(ranges bool) rules {
	made, positions := make(rules, len(x.acls)), map[string]int32{}
	for i, acl := range x.acls {
		if _, known := positions[acl.Host]; !known {
			positions[acl.Host] = int32(len(x.hosts))
			x.hosts = append(x.hosts, parseHosts(acl.Host, ranges))
		}
		made[i] = rule{forEveryone, impliedOperations(acl.Entry), int32(i), positions[acl.Host]}
		if kind, name, _ := strings.Cut(acl.Principal, ":"); everyone != (Principal{kind, name}) {
			made[i].who = keyOf(name)
		}
	}
	return made
}

// link sets the wider pattern of every node.
func (x *index) link() {
	x.wildcard = x.literals[Wildcard]
	delete(x.literals, Wildcard)
	previous := x.wildcard
	for _, n := range x.prefixes {
		n.wider, previous = previous.widenTo(n.pattern.Name), n
	}
	for name, n := range x.literals {
		n.wider = x.longestPrefix(name)
	}
}

// chain returns the patterns that apply to a name, as the range from first to just before end.
//
// Kafka: the wildcard does not apply to longer names that begin with an asterisk.
func (x *index) chain(name string) (first, end *node) {
	if name != Wildcard && strings.HasPrefix(name, Wildcard) {
		end = x.wildcard
	}
	if n := x.literals[name]; n != nil {
		return n, end
	}
	return x.longestPrefix(name), end
}

// longestPrefix returns the longest prefix of a name, or else the wildcard, or nil. Every prefix of the name is also a
// prefix of the name's predecessor in sort order, so it lies on that node's chain.
func (x *index) longestPrefix(name string) *node {
	i, found := slices.BinarySearchFunc(x.prefixes, name, func(n *node, name string) int {
		return strings.Compare(n.pattern.Name, name)
	})
	switch {
	case found:
		return x.prefixes[i]
	case i == 0:
		return x.wildcard
	}
	return x.prefixes[i-1].widenTo(name)
}

// widenTo returns the first node on the chain from n that covers a name, or nil.
func (n *node) widenTo(name string) *node {
	for n != nil && !n.pattern.covers(name) {
		n = n.wider
	}
	return n
}

// find returns the ACL that decides an operation, on the chain from n to just before end. A DENY wins over every ALLOW.
func (x *index) find(c *Context, op Operation, n, end *node) (found *ACL) {
	who := keyOf(c.Principal.Name)
	for ; n != end; n = n.wider {
		for _, list := range [...]rules{n.rules.of(who), n.rules.of(forEveryone)} {
			for _, r := range list {
				if !x.appliesTo(r, c, op) {
					continue
				}
				if found = &x.acls[r.acl]; found.Permission != Allow {
					return found
				}
			}
		}
	}
	return found
}

// findAny returns an ALLOW of an operation that no DENY covers completely, or nil. As in Kafka, implied operations do
// not count here.
func (x *index) findAny(c *Context, op Operation) *ACL {
	for _, list := range [...]rules{x.all.of(keyOf(c.Principal.Name)), x.all.of(forEveryone)} {
		for _, r := range list {
			acl := &x.acls[r.acl]
			if x.appliesTo(r, c, op) && (acl.Operation == op || acl.Operation == All) &&
				x.find(c, op, x.existing(acl.Pattern), nil).Permission == Allow {
				return acl
			}
		}
	}
	return nil
}

// existing returns the node of a pattern that is in the index.
func (x *index) existing(p Pattern) *node {
	switch {
	case p.isWildcard():
		return x.wildcard
	case p.PatternType == Prefixed:
		return x.longestPrefix(p.Name)
	}
	return x.literals[p.Name]
}
