package clustercmd

import (
	"encoding/json"
	"maps"
	"testing"

	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/test/harness/must"
)

func TestAnswersForSeveralRangesReachTheLeader(t *testing.T) {
	o := lossOptions{transactions: []string{"650=continue", "650@900=commit"}}
	var received selfheal.LossConsent
	must.Succeed(t, o.parse(), json.Unmarshal(must.Value(json.Marshal(o.consent)), &received))
	want := map[selfheal.TxnKey]selfheal.Outcome{
		{FirstOffset: 650}: selfheal.Continue, {FirstOffset: 650, LaterRange: 900}: selfheal.Commit,
	}
	if !maps.Equal(received.Outcomes, want) {
		t.Errorf("got %v, want %v", received.Outcomes, want)
	}
	for _, bad := range [][]string{{"650@=abort"}, {"@900=abort"}, {"650@900"}, {"650@900=abort", "650@900=commit"}} {
		if o := (lossOptions{transactions: bad}); o.parse() == nil {
			t.Errorf("%v is accepted", bad)
		}
	}
}
