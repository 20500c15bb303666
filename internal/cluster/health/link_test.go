package health

import "testing"

func TestLinkTransitions(t *testing.T) {
	reports := func(r Report) Peer { return Peer{Responded: true, Report: &r} }
	failed, timedOut := reports(Report{CallBackFailed: true}), reports(Report{CallBackTimedOut: true})
	calm, suspicious := linkContext{}, linkContext{suspicious: true}
	cutOff := linkContext{suspicious: true, noController: true}
	for name, c := range map[string]struct {
		from    linkState
		peer    Peer
		context linkContext
		want    linkState
	}{
		"a first failure":                {timingOut, failed, calm, failedOnce},
		"a second failure":               {failedOnce, failed, calm, refusing},
		"a failure without a controller": {refusing, failed, cutOff, refusing},
		"a call-back that works":         {refusing, reports(Report{}), suspicious, reachable},
		"a timeout alone":                {reachable, timedOut, calm, reachable},
		"a timeout under suspicion":      {refusing, timedOut, suspicious, timingOut},
		"no response alone":              {silent, Peer{}, calm, reachable},
		"no response under suspicion":    {reachable, Peer{}, suspicious, silent},
		"no response, and no controller": {silent, Peer{}, cutOff, reachable},
		"Kafka does not fetch":           {reachable, Peer{Responded: true, Silent: true}, suspicious, silent},
		"a slow peer does not fetch":     {silent, Peer{Slow: true, Silent: true}, suspicious, slow},
	} {
		if got := c.from.next(c.peer, c.context); got != c.want {
			t.Errorf("%s: got state %d, want %d", name, got, c.want)
		}
	}
}
