package auth

import (
	"cmp"
	"hash/maphash"
	"strings"

	"tidemark/internal/sorting"
)

// everyone is the principal of an ACL that applies to all principals, of any type.
var everyone = Principal{Type: "User", Name: Wildcard}

// rule is an ACL in the form that is quick to check. It has no pointer, because in a broker with a small heap the
// garbage collector would spend more time on the rules than the checks do.
type rule struct {
	who        uint32 // the key of the principal's name, or forEveryone
	operations uint32 // bit n stands for operation n
	acl, hosts int32  // positions in the index
}

const forEveryone = 0

var keySeed = maphash.MakeSeed()

// keyOf never returns forEveryone. Different names can have the same key.
func keyOf(name string) uint32 { return uint32(maphash.String(keySeed, name)) | 1 }

// rules are sorted by who.
type rules []rule

func (s rules) sort() {
	sorting.By(s, func(a, b rule) int { return cmp.Or(cmp.Compare(a.who, b.who), cmp.Compare(a.acl, b.acl)) })
}

// of returns the rules with a key.
func (s rules) of(who uint32) rules {
	for n := len(s); n > 0 && s[0].who < who; {
		if half := n / 2; s[half].who < who {
			s, n = s[half+1:], n-half-1
		} else {
			n = half
		}
	}
	end := 0
	for end < len(s) && s[end].who == who {
		end++
	}
	return s[:end]
}

// appliesTo reports whether a rule decides an operation of c.
func (x *index) appliesTo(r rule, c *Context, op Operation) bool {
	if r.operations&(1<<op) == 0 || !x.hosts[r.hosts].contains(c.Client) {
		return false
	}
	kind, name, _ := strings.Cut(x.acls[r.acl].Principal, ":")
	return r.who == forEveryone || c.Principal == Principal{kind, name}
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
