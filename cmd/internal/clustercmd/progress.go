package clustercmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"tidemark/cmd/internal/placement"
	"tidemark/internal/human"
)

// stallTimeout is several quota windows long, because a throttled replica copies in bursts.
const stallTimeout = time.Minute

// sizeTimeout bounds the requests that only serve the progress display.
const sizeTimeout = 5 * time.Second

type progress struct {
	moves int // of the whole plan
	bytes int64

	measuredAt time.Time
	// The smallest lag in bytes since the numbers of queued and active moves last changed, and when it was reached.
	counts     [2]int
	lag        int64
	advancedAt time.Time
}

// stalled takes a measurement, and reports whether the new replicas have stopped catching up.
func (p *progress) stalled(now time.Time, queued, active int, lag int64) bool {
	if counts := [2]int{queued, active}; counts != p.counts || lag < p.lag {
		p.counts, p.lag, p.advancedAt = counts, lag, now
	}
	return now.Sub(p.advancedAt) > stallTimeout
}

// reportProgress shows how much is left, and what the moves are waiting for.
func (e *execution) reportProgress(ctx context.Context, v *view) {
	p := &e.progress
	if time.Since(p.measuredAt) < pollInterval {
		return
	}
	p.measuredAt = time.Now()
	blocked := e.reportBlocked(v)
	ctx, cancel := context.WithTimeout(ctx, sizeTimeout)
	defer cancel()
	sizes, err := e.readLogsOf(ctx, v, e.active)
	if err != nil {
		return // the next poll tries again, and skips a broker that has been fenced
	}
	var left, totalLag int64
	for _, m := range e.queue {
		left += m.Bytes
	}
	for _, m := range e.active {
		id, lag := idOf(m), int64(0)
		for _, replica := range adding(m) {
			lag += max(0, sizes.size(id)-findBroker(sizes.brokers, replica).logs[id])
		}
		if v.partitions[id].Leader < 0 {
			lag = m.Bytes
		}
		left, totalLag = left+min(lag, m.Bytes), totalLag+lag
	}
	e.out.showProgress(max(0, p.moves-len(e.queue)-len(e.active)), p.moves, p.bytes-left, p.bytes)
	if blocked {
		p.counts = [2]int{}
	} else if p.stalled(time.Now(), len(e.queue), len(e.active), totalLag) {
		e.out.notice("stall", "the new replicas of %s are %s behind and not catching up; if producers write faster than "+
			"the throttle allows, %s, and otherwise check the brokers' logs",
			human.List(sortedNames(idsOf(e.active))), human.FormatBytes(totalLag), e.throttleAdvice())
	}
}

func (e *execution) throttleAdvice() string {
	if len(e.limits) > 0 && (e.throttle == unlimited || e.limits[0].rate <= e.throttle) {
		return fmt.Sprintf("use kafka-configs to raise the rates that someone else has set (%s is %s)",
			e.limits[0].side.rateKey(), e.limits[0])
	}
	return "run the command again with a higher --throttle"
}

// reportBlocked names the brokers and leaders that moves are waiting for, and reports whether there are any.
func (e *execution) reportBlocked(v *view) bool {
	waiting := map[int32]int{}
	for _, m := range slices.Concat(e.active, e.queue) {
		for _, id := range missingBrokers(v, m) {
			waiting[id]++
		}
	}
	for _, id := range slices.Sorted(maps.Keys(waiting)) {
		e.out.notice(id, "waiting for broker %d, which is down and is needed for %s; if it will not return, run the "+
			"command with --cancel and then start again", id, count(waiting[id], "move"))
	}
	offline := filter(idsOf(e.active), func(id partitionID) bool { return v.partitions[id].Leader < 0 })
	if len(offline) > 0 {
		e.out.notice("offline", "waiting for a leader of %s", human.List(sortedNames(offline)))
	}
	return len(waiting)+len(offline) > 0
}

// readLogsOf returns a snapshot with only the log directories of the live leaders and destinations of some moves.
func (e *execution) readLogsOf(ctx context.Context, v *view, moves []move) (*snapshot, error) {
	wanted := map[int32][]partitionID{}
	for _, m := range moves {
		for _, id := range filter(append(adding(m), v.partitions[idOf(m)].Leader), v.alive) {
			wanted[id] = append(wanted[id], idOf(m))
		}
	}
	s := &snapshot{view: v}
	for id, partitions := range wanted {
		b := &broker{Broker: placement.Broker{ID: id}}
		if err := e.readLogs(ctx, b, partitions); err != nil {
			return nil, err
		}
		s.brokers = append(s.brokers, b)
	}
	return s, nil
}
