package copytopic

import "testing"

// A broker that still knows a producer would reject the batches of a later plan with the same id.
func TestCatchingUpDoesNotReuseAProducerID(t *testing.T) {
	first := &replayPlan{TargetStarts: []int64{0}}
	first.setProducer(replayID("selection", "target", ""))
	used := map[int64]bool{}
	for plan := first; len(used) < 1<<startBits; {
		if used[plan.ProducerID] || !first.isOwn(plan.ProducerID) {
			t.Fatalf("plan %d has the producer id %x, and the first one %x", plan.Generation, plan.ProducerID,
				first.ProducerID)
		}
		used[plan.ProducerID] = true
		next := &replayPlan{TargetStarts: []int64{plan.TargetStarts[0] + 1}}
		next.follow(plan)
		plan = next
	}
}
