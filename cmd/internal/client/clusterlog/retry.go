package clusterlog

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
)

// A partition fails if its log is truncated or its topic is created again. With Kafka before 2.8, this can go
// unnoticed. On Kafka, a search reports a corrupt batch and skips it. On Tidemark, the partition fails at that offset
// after the timeout.

// The failures that are final.
var (
	errForbidden error = forbiddenError{}
	errTruncated       = errors.New("the log was truncated during the read")
	errNewLeader       = errors.New("the leader changed during the read")
	// ErrRecreated means that the topic has another id than at the start.
	ErrRecreated = cli.ErrRecreated
	// ErrTimeout is added to a failure that was retried without success.
	ErrTimeout = errors.New("gave up")
)

type forbiddenError struct{}

func (forbiddenError) Error() string {
	return "not authorized: this user needs Read permission on the topic"
}
func (forbiddenError) Unwrap() error { return kerr.TopicAuthorizationFailed }

// ErrNoRecords means that fetch responses have neither records nor an error.
var ErrNoRecords = errors.New("the broker returns no records")

// ErrPossibleGap means that the fetches of local offsets stayed empty for the whole timeout, and that the leader can
// neither confirm nor rule out an offset gap at the end of its log.
var ErrPossibleGap = fmt.Errorf("%w; the log may end in an offset gap", ErrNoRecords)

// The failures that are retried.
var (
	errLeaderBehind = cli.Temporary(fmt.Errorf("%w: its high watermark is below the end offset of the read", ErrNoRecords))
	errEmptyFetch   = cli.Temporary(fmt.Errorf("%w; if they are in object storage, it may be slow or down", ErrNoRecords))
	errThrottled    = cli.Temporary(errors.New("the broker throttles this client, which exceeds its quota"))
	// errDeferred means that the broker served other partitions of the request instead.
	errDeferred = errors.New("the response had no room for the partition")
)

const (
	// absentTimeout limits the wait for a deleted topic, and for a partition that is offline from the start, which delays
	// the results of all others. It allows for an election and for a broker with stale metadata.
	absentTimeout = 10 * time.Second
	// A throttled client waits for this many timeouts. There is a limit because Kafka never returns a batch that is larger
	// than the quota allows at once.
	throttledTimeouts = 10

	noticeDelay, noticeInterval = 5 * time.Second, 30 * time.Second
)

// retry calls attempt with the current leader until it succeeds, fails permanently or times out.
func (s session) retry(attempt func(route) error) error {
	var failures failureStreak
	var err error
	throttled := false
	for tries := range cli.Attempts(s.ctx, cli.NoTimeout) { // the timeout depends on the failure
		if tries > 1 && !isAny(err, errEmptyFetch, errThrottled) {
			s.cluster.leaders.Refresh(s.ctx)
		}
		for err = s.try(attempt); errors.Is(err, errDeferred); err = s.try(attempt) {
			failures = failureStreak{}
		}
		switch {
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			return errForbidden
		case err == nil || s.ctx.Err() != nil || !retriable(err):
			return err
		}
		if errors.Is(err, errThrottled) && !throttled {
			throttled = true
			s.cluster.throttled.Add(1)
			defer s.cluster.throttled.Add(-1)
		}
		if waited := failures.add(err); waited > s.timeoutFor(err) {
			return s.giveUp(err, waited)
		} else if waited > noticeDelay {
			s.noteWaiting(err)
		}
	}
	return s.ctx.Err()
}

func (s session) try(attempt func(route) error) error {
	if failed := s.failure.Load(); failed != nil && !s.resumable {
		return cli.Permanent(*failed)
	}
	r, err := s.cluster.routeTo(s.name)
	if err == nil {
		err = s.checkTruncation(r)
	}
	if err == nil {
		err = attempt(r)
	}
	return err
}

// failureStreak describes the consecutive failures of a request.
type failureStreak struct {
	since, emptySince time.Time
}

// add returns the time that counts towards the timeout of a failure. Empty fetches need a whole timeout of their own,
// because one that follows an outage is no sign of an offset gap.
func (f *failureStreak) add(err error) time.Duration {
	if f.since.IsZero() {
		f.since = time.Now()
	}
	if !errors.Is(err, errEmptyFetch) {
		f.emptySince = time.Time{}
		return time.Since(f.since)
	}
	if f.emptySince.IsZero() {
		f.emptySince = time.Now()
	}
	return time.Since(f.emptySince)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// retriable includes UNKNOWN_SERVER_ERROR, with which Kafka reports a failure of object storage. It excludes
// CORRUPT_MESSAGE, because a broker that can repair its log returns another error.
func retriable(err error) bool {
	if errors.Is(err, kerr.CorruptMessage) {
		return false
	}
	return cli.IsTemporary(err) || errors.Is(err, kerr.UnknownServerError) && !errors.Is(err, ErrTimeout)
}

func (s session) timeoutFor(err error) time.Duration {
	timeout := s.cluster.Timeout
	switch {
	case errors.Is(err, errThrottled):
		return throttledTimeouts * timeout
	case errors.Is(err, cli.ErrTopicDeleted), errors.Is(err, cli.ErrOffline) && !s.info.known,
		s.resumable && isOutage(err):
		return min(timeout, absentTimeout)
	}
	return timeout
}

func isOutage(err error) bool {
	return isAny(err, cli.ErrOffline, cli.ErrNoResponse, kerr.NotLeaderForPartition)
}

func (s session) giveUp(cause error, waited time.Duration) error {
	if errors.Is(cause, kerr.KafkaStorageError) { // its own text mentions only the disk
		cause = fmt.Errorf("the broker cannot read its disk or object storage: %w", cause)
	}
	err := fmt.Errorf("%w (%w after %s)", cause, ErrTimeout, waited.Round(time.Second))
	if s.info.known && !s.resumable && (isOutage(cause) || errors.Is(cause, cli.ErrTopicDeleted)) {
		defer s.cluster.checkAll()
		return s.fail(err)
	}
	return err
}

// checkAll contacts the leaders of all partitions in the background. The partitions that share an outage then time out
// together, and not one after another as the caller gets to them.
func (c *Cluster) checkAll() {
	if !c.checking.CompareAndSwap(false, true) {
		return
	}
	c.mu.Lock()
	opened := c.opened
	c.mu.Unlock()
	c.running.Go(func() {
		defer c.checking.Store(false)
		var checks sync.WaitGroup
		for _, p := range opened {
			checks.Go(func() { _, _ = p.newSession().listOffset(latest) }) // giveUp records the failure
		}
		checks.Wait()
	})
}

// noteWaiting tells the user why the search stalls.
func (p *Partition) noteWaiting(cause error) {
	c := p.cluster
	c.mu.Lock()
	due := time.Since(c.lastNotice) >= noticeInterval
	if due {
		c.lastNotice = time.Now()
	}
	c.mu.Unlock()
	if due {
		fmt.Fprintf(c.env.Stderr, "note: still waiting for %s: %v\n", p.name, cause)
	}
}
