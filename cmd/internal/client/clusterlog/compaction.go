package clusterlog

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// gaps is what a pass over some offsets has learned about those without a record.
type gaps int

const (
	noGaps      gaps = iota
	unknownGaps      // the pass has not fetched all offsets
	someGaps
)

// gapsAt reports whether records are missing before or inside a batch that should begin at or before an offset.
func gapsAt(offset int64, h *record.Header) gaps {
	switch {
	case h.Count < 0: // a compressed message of magic 0 or 1
		return unknownGaps
	case h.BaseOffset > offset || h.Count <= h.LastOffsetDelta():
		return someGaps
	}
	return noGaps
}

func (s *stream) noteGaps(found gaps) {
	s.gaps = max(s.gaps, found)
	switch found {
	case someGaps:
		s.sawGap.Store(true)
	case unknownGaps:
		s.mayMissGaps.Store(true)
	}
}

// GapsRead reports whether the reads so far have met an offset without a record. If they have not, known says that each
// of them has examined all batches from its first record on.
func (p *Partition) GapsRead() (found, known bool) {
	found = p.sawGap.Load()
	return found, found || !p.mayMissGaps.Load()
}

const (
	maxContinuations = 6
	// Only a pass without indexes can show that it has no gaps. Earlier ones with indexes keep it short.
	indexedContinuations = 2
	minIndexedOffsets    = 100
)

var errCompacted = errors.New("compaction keeps overtaking the read, so recently updated keys may be missing")

// searchAndContinue returns a record for every key that exists throughout the read. Compaction can remove a record
// before it is read, in favor of one past the end of the snapshot. So a pass that may have met a gap is followed by
// another, over the offsets that were added meanwhile. These are usually too recent to have gaps, which ends the read.
func (s *stream) searchAndContinue() error {
	q := s.query
	if err := s.search(); err != nil {
		return err
	}
	for pass := 1; ; pass++ {
		end := s.info.ReadableEnd(q.Committed)
		if s.gaps == noGaps || q.ContinueTo <= end {
			return nil
		}
		info, err := s.takeSnapshot()
		if err != nil || info.Stable <= end { // compaction stops at the last stable offset
			return err
		}
		if s.gaps == unknownGaps && !s.mayBeCompacted() {
			return nil
		}
		if pass > maxContinuations {
			x := s.target().OmitOffsets(target.Compacted, end, -1, "%v", errCompacted)
			s.advance(result{omission: &omission{x, errCompacted}})
			return nil
		}
		if !q.Contiguous {
			s.next = end
		}
		s.info = info
		s.end = min(info.ReadableEnd(q.Committed), q.ContinueTo)
		s.gaps = noGaps
		s.advance(result{info: info})
		read := s.readRest
		if pass <= indexedContinuations && s.end-s.next >= minIndexedOffsets {
			read = s.search
		}
		if err := read(); err != nil {
			return err
		}
	}
}

// cleanupPolicy caches the config of a topic.
type cleanupPolicy struct {
	done            chan struct{} // closed when the other fields are set
	known, compacts bool
}

// mayBeCompacted is also true if the config is unknown, as it is to a user with only Read permission.
func (s session) mayBeCompacted() bool {
	policy := s.cleanupPolicy()
	return policy.compacts || !policy.known
}

// CleanupPolicy reports whether the cleanup.policy of the topic includes compaction, if the leader states it.
func (p *Partition) CleanupPolicy() (compacts, known bool) {
	policy := p.newSession().cleanupPolicy()
	return policy.compacts, policy.known
}

// IsCompacted reports whether the leader states that the topic is compacted.
func (p *Partition) IsCompacted() bool { return p.newSession().cleanupPolicy().compacts }

// TopicConfig returns nil if the leader does not report the config.
func (p *Partition) TopicConfig(key string) *string { return p.newSession().topicConfig(key) }

// CleanedTo returns the first offset that the cleaner has not seen, or -1 if the leader cannot tell.
func (p *Partition) CleanedTo() (int64, error) {
	end := p.Info().End
	found, err := p.newSession().candidates(scan.Query{Filter: filter.Offsets(end, end)})
	if err == nil && found.CleanedTo != nil {
		return *found.CleanedTo, nil
	}
	if isAny(err, errUnsupported, kerr.OffsetOutOfRange) {
		err = nil
	}
	return -1, err
}

func (s session) cleanupPolicy() *cleanupPolicy {
	c := s.cluster
	c.mu.Lock()
	t := c.topics[s.name.Topic]
	first := t.policy == nil
	if first {
		t.policy = &cleanupPolicy{done: make(chan struct{})}
	}
	policy := t.policy
	c.mu.Unlock()
	if first {
		value := s.topicConfig("cleanup.policy")
		policy.known, policy.compacts = value != nil, value != nil && strings.Contains(*value, "compact")
		close(policy.done)
	}
	<-policy.done
	return policy
}

// topicConfig returns nil if the leader does not report the config.
func (s session) topicConfig(key string) *string {
	r, err := s.cluster.routeTo(s.name)
	if err != nil {
		return nil
	}
	response, err := sendBalanced[*kmsg.DescribeConfigsResponse](r.broker, &kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic,
			ResourceName: s.name.Topic, ConfigNames: []string{key}}}}, false)
	if err != nil || len(response.Resources) == 0 {
		return nil
	}
	for _, c := range response.Resources[0].Configs {
		if c.Name == key {
			return c.Value
		}
	}
	return nil
}
