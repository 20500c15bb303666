package replica

import "testing"

func TestFollowerTransitions(t *testing.T) {
	type events = []followerEvent
	for name, c := range map[string]struct {
		events events
		want   followerPhase
	}{
		"a hole":                    {events{recordsMayBeMissing}, locating},
		"nothing to fetch":          {events{recordsMayBeMissing, noRecordsMissing}, replicating},
		"a missing range":           {events{recordsMayBeMissing, backfillBegan}, backfilling},
		"another range may follow":  {events{recordsMayBeMissing, backfillBegan, backfillEnded}, locating},
		"a hole during a backfill":  {events{recordsMayBeMissing, backfillBegan, recordsMayBeMissing}, backfilling},
		"no backfill to cancel":     {events{backfillEnded}, replicating},
		"an unchecked tail":         {events{tailUnchecked, backfillEnded}, truncating},
		"a truncated tail":          {events{tailUnchecked, tailChecked}, replicating},
		"holes come first":          {events{recordsMayBeMissing, tailUnchecked}, locating},
		"the tail is not forgotten": {events{tailUnchecked, recordsMayBeMissing, noRecordsMissing}, truncating},
		"holes are not forgotten":   {events{tailUnchecked, recordsMayBeMissing, tailChecked}, locating},
	} {
		var s followerState
		for _, e := range c.events {
			s = s.next(e)
		}
		if s.phase != c.want {
			t.Errorf("%s: got phase %d, want %d", name, s.phase, c.want)
		}
	}
}
