package replica

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetcherRequest is a request and its partitions, excluding those that are idle in the fetch session.
type fetcherRequest struct {
	request   kmsg.Request
	requested []*fetchState
}

// idleWait is how often a fetcher checks whether an offline partition has come online.
const idleWait = time.Second

// plan returns the next request, or else how long to wait.
func (f *fetcher) plan() (*fetcherRequest, time.Duration) {
	now := f.cluster.Clock()
	wait := max(idleWait, f.cluster.settings.Load().FetchWait)
	if now.Before(f.backoff.until) {
		return nil, f.backoff.until.Sub(now)
	}
	brokerEpoch := f.cluster.BrokerEpoch()
	if brokerEpoch < 0 { // a leader would accept epoch -1 from any incarnation of this broker
		return nil, retryBackoff
	}
	dirty := f.beginRound(now)
	round := roundPlan{now: now, wait: wait, fetching: make([]*fetchState, 0, len(dirty))}
	for _, e := range dirty {
		f.visit(&round, e.Value.(*fetchState))
	}
	f.handOver(round.leaving)
	if len(round.unsavedStarts) > 0 || len(f.starts.requested) > 0 {
		round.wait = min(round.wait, f.starts.save(f.cluster, round.unsavedStarts))
	} else {
		f.starts.backoff = backoff{}
	}
	switch {
	case len(round.lookingUp) > 0:
		return &fetcherRequest{f.offsetsRequest(round.lookingUp), round.lookingUp}, 0
	case len(round.askingEpochs) > 0:
		return &fetcherRequest{f.epochsRequest(round.askingEpochs), round.askingEpochs}, 0
	case len(round.fetching) > 0 || len(f.session.known) > 0:
		return &fetcherRequest{f.fetchRequest(round.fetching, brokerEpoch, round.wait), round.fetching}, 0
	}
	return nil, round.wait
}

// beginRound cleans up after removed partitions, and returns the session entries that need a visit.
func (f *fetcher) beginRound(now time.Time) []*SessionEntry {
	f.mu.Lock()
	removed := f.removedStates
	f.removedStates = nil
	f.added = false
	_, dirty := f.entries.Begin(now)
	f.mu.Unlock()
	for _, state := range removed {
		f.releaseHeld(state)
		state.endTierStart()
		f.session.forget(state)
	}
	return dirty
}

// roundPlan collects the work for the next request.
type roundPlan struct {
	now           time.Time
	wait          time.Duration // time until the earliest backoff ends
	fetching      []*fetchState // need a Fetch
	lookingUp     []*fetchState // need a ListOffsets request, which is sent first
	askingEpochs  []*fetchState // need an OffsetForLeaderEpoch request, which is sent before a Fetch
	leaving       []*fetchState // move to the other fetcher; see handOver
	unsavedStarts []*Partition  // their log start offsets are not durable yet
}

// visit decides what the next request does for a partition. An idle partition stays in the fetch session and is marked
// clean, so that later rounds skip it until it changes or appears in a response.
func (f *fetcher) visit(round *roundPlan, state *fetchState) {
	if state.held != nil && !round.now.Before(state.backoff.until) {
		f.scheduleNext(state, f.appendData(state, *state.held))
	}
	if state.tier != nil && state.tier.download != nil {
		f.handleDownload(state)
	}
	state.polling = state.pollsStart(round.now)
	if state.polling {
		round.lookingUp = append(round.lookingUp, state)
		f.session.forget(state)
		return
	}
	if round.now.Before(state.backoff.until) {
		round.wait = min(round.wait, state.backoff.until.Sub(round.now))
		f.session.forget(state)
		return
	}
	token := state.partition.idleToken()
	var follows bool
	state.at, follows = state.partition.fetchPosition(state.leaderEpoch)
	// The fetch offset acknowledges all records below it, including those that this broker appended as the leader.
	follows = follows && state.partition.flushIfDue() == nil
	unsavedStart := state.at.durableStart < state.at.start
	if unsavedStart {
		round.unsavedStarts = append(round.unsavedStarts, state.partition)
	}
	switch {
	case !follows || state.stopped:
		if _, offline := state.partition.Log(); offline != nil {
			state.entry.MarkClean(token) // coming online marks it dirty again
		}
	case state.tier != nil && state.tier.needsEpochEnd:
		round.askingEpochs = append(round.askingEpochs, state)
	case state.tier != nil && state.lookup == 0: // a download from remote storage is in progress
	case state.at.phase == locating: // a backfill needs the leader's log start offset
		state.lookup = Earliest
		round.lookingUp = append(round.lookingUp, state)
	case state.at.phase == truncating: // only after the leader responds, so that the records can be fetched again
		state.lookup = Latest
		round.lookingUp = append(round.lookingUp, state)
	case state.lookup != 0:
		round.lookingUp = append(round.lookingUp, state)
	case state.needsCatchUp(round.now) != f.forCatchUp:
		round.leaving = append(round.leaving, state)
	case f.throttled(state):
		round.wait = min(round.wait, throttlePause)
	case state.caughtUp() && f.session.knows(state) && !unsavedStart:
		state.entry.MarkClean(token)
		return
	default:
		round.fetching = append(round.fetching, state)
		return
	}
	f.session.forget(state) // the partition must not be fetched in this round, so it leaves the session
}

// caughtUp reports whether the log has reached the leader's high watermark.
func (state *fetchState) caughtUp() bool { return state.stored && state.partition.lag.Load() == 0 }
