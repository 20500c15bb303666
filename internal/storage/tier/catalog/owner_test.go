package catalog

import (
	"context"
	"testing"

	"tidemark/test/harness/must"
)

func (s *testBucket) deleter() *Deleter {
	d, _ := Authorize(s.store, Claim{LeaderEpoch: 100}, must.Value(List(context.Background(), s.store, orders)))
	return d
}

func TestWhoMayReplaceAFormerOwner(t *testing.T) {
	theirs := Entry{Catalog: Catalog{ClusterID: "theirs", LeaderEpoch: 5}}
	ours := func(writer string, takingOver bool) []Entry {
		return []Entry{{Catalog: Catalog{ClusterID: "ours", LeaderEpoch: 1005, Writer: writer, TakingOver: takingOver}}}
	}
	leader := Claim{LeaderEpoch: 1006, Writer: "me"}
	recovering := Claim{LeaderEpoch: 1006, Writer: "me", TakesOver: true}
	for name, c := range map[string]struct {
		self    Claim
		later   []Entry
		allowed bool
	}{
		"a restored leader":                  {leader, nil, true},
		"a tool":                             {Claim{LeaderEpoch: 1006}, nil, false},
		"a leader that has not taken over":   {Claim{LeaderEpoch: 6, Writer: "me"}, nil, false},
		"after an interrupted takeover":      {leader, ours("earlier", true), true},
		"after a completed takeover":         {leader, ours("earlier", false), false},
		"a recovery":                         {recovering, ours("earlier", false), true},
		"a recovery that has been completed": {recovering, ours("me", false), false},
		"a recovery in the same epoch":       {Claim{LeaderEpoch: 5, Writer: "me", TakesOver: true}, nil, false},
	} {
		c.self.ClusterID = "ours"
		entries := append([]Entry{theirs}, c.later...)
		for i, e := range entries {
			entries[i].Catalog = *must.Value(decode(encode(e.Catalog, ""), ""))
		}
		if refusal := checkOwner(c.self, entries); (refusal == nil) != c.allowed {
			t.Errorf("%s: the refusal is %v", name, refusal)
		}
	}
}
