package replica

import (
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/selfheal"
)

func TestLeaderGivesUpOnlyDecidedLosses(t *testing.T) {
	span := selfheal.OffsetSpan{First: 10, Last: 19}
	discarded, removed := []commitlog.Hole{{OffsetSpan: span, Discarded: true}}, []commitlog.Hole{{OffsetSpan: span}}
	for name, c := range map[string]struct {
		loss              decidedLoss
		unavailable, want bool
	}{
		"discarded":                   {decidedLoss{discarded, nil}, false, true},
		"a replica may have a copy":   {decidedLoss{discarded, nil}, true, false},
		"removed file":                {decidedLoss{removed, nil}, false, false},
		"replica passed over":         {decidedLoss{removed, []int32{2}}, true, true},
		"another replica passed over": {decidedLoss{removed, []int32{3}}, true, false},
		"corruption outside a hole":   {decidedLoss{nil, []int32{2}}, false, false},
	} {
		err := c.loss.approve(&selfheal.LossReport{Lost: []*selfheal.LostRange{
			{OffsetSpan: span, Replicas: []selfheal.ReplicaResponse{{Broker: 2, Unavailable: c.unavailable}}}}})
		if (err == nil) != c.want {
			t.Errorf("%s: got error %v, want approval: %t", name, err, c.want)
		}
	}
}
