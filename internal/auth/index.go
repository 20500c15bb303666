package auth

import (
	"slices"
	"strings"
)

// everyone is the principal of an ACL that applies to all principals, of any type.
var everyone = Principal{Type: "User", Name: Wildcard}

// rule is an ACL in the form that is quick to check.
type rule struct {
	acl           *ACL
	principalType string
	hosts         hosts
	operations    uint32 // bit n stands for operation n
}

// impliedOperations returns the operations that an ACL decides. Only an ALLOW implies other operations.
func impliedOperations(e Entry) uint32 {
	own := uint32(1) << uint8(e.Operation)
	switch op := e.Operation; {
	case op == All:
		return ^uint32(0)
	case e.Permission != Allow:
		return own
	case op == Read, op == Write, op == Delete, op == Alter:
		return own | 1<<Describe
	case op == AlterConfigs:
		return own | 1<<DescribeConfigs
	}
	return own
}

// appliesTo checks everything but the principal's name, by which the rule was found.
func (r *rule) appliesTo(c *Context, op Operation) bool {
	return r.operations&(1<<op) != 0 && r.hosts.contains(c.Client) &&
		(r.principalType == c.Principal.Type || r.acl.Principal == "User:*")
}

// rules holds rules by principal.
type rules struct {
	byName      map[string][]*rule
	forEveryone []*rule
}

func (s *rules) add(p Principal, r *rule) {
	if p == everyone {
		s.forEveryone = append(s.forEveryone, r)
		return
	}
	if s.byName == nil {
		s.byName = map[string][]*rule{}
	}
	s.byName[p.Name] = append(s.byName[p.Name], r)
}

// node holds the rules of one pattern.
type node struct {
	pattern Pattern
	rules
	// wider is the narrowest other pattern that covers all names of this one: a prefix, or else the wildcard. The
	// chain of these links therefore visits exactly the patterns that apply to a name.
	wider *node
}

// index holds the ACLs of one resource type.
type index struct {
	literals map[string]*node
	prefixes []*node // sorted by name
	wildcard *node
	all      rules
}

// add adds an ACL. ACLs must be added in the order of [ACL.Compare], and link must follow the last one.
func (x *index) add(acl *ACL, ranges bool) {
	kind, name, _ := strings.Cut(acl.Principal, ":")
	r := &rule{acl, kind, parseHosts(acl.Host, ranges), impliedOperations(acl.Entry)}
	x.nodeOf(acl.Pattern).add(Principal{kind, name}, r)
	x.all.add(Principal{kind, name}, r)
}

func (x *index) nodeOf(p Pattern) *node {
	if p.PatternType == Prefixed {
		if len(x.prefixes) == 0 || x.prefixes[len(x.prefixes)-1].pattern != p {
			x.prefixes = append(x.prefixes, &node{pattern: p})
		}
		return x.prefixes[len(x.prefixes)-1]
	}
	if x.literals == nil {
		x.literals = map[string]*node{}
	}
	if x.literals[p.Name] == nil {
		x.literals[p.Name] = &node{pattern: p}
	}
	return x.literals[p.Name]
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
func (n *node) find(c *Context, op Operation, end *node) (found *ACL) {
	for ; n != end; n = n.wider {
		for _, list := range [...][]*rule{n.byName[c.Principal.Name], n.forEveryone} {
			for _, r := range list {
				if !r.appliesTo(c, op) {
					continue
				}
				if found = r.acl; found.Permission != Allow {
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
	for _, list := range [...][]*rule{x.all.byName[c.Principal.Name], x.all.forEveryone} {
		for _, r := range list {
			if r.appliesTo(c, op) && (r.acl.Operation == op || r.acl.Operation == All) &&
				x.existing(r.acl.Pattern).find(c, op, nil).Permission == Allow {
				return r.acl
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
