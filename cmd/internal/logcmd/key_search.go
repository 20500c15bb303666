package logcmd

import (
	"fmt"

	"tidemark/internal/human/printable"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
)

// keySearch adapts --key-equals to the schemas of each topic. A key index and a broker's scan compare only stored
// bytes, so it also reports the encoded keys that they may have skipped.
type keySearch struct {
	*options
	text   *string // nil without --key-equals
	topics []*topicKeys
	byName map[string]*topicKeys
}

type topicKeys struct {
	term    *inspect.Term
	subject string // set if only its schemas were used
	scans   []partitionScan
}

// maxKeySamples limits the partitions of a topic that are tried for a record with a key.
const maxKeySamples = 3

// prepare gives a scan the term for its topic.
func (k *keySearch) prepare(s partitionScan) partitionScan {
	if k.text == nil {
		return s
	}
	topic := k.topic(s)
	if s.wanted.Keys = topic.term; s.wanted.Usage == nil {
		s.wanted.Usage = new(scan.Usage)
	}
	topic.scans = append(topic.scans, s)
	return s
}

func (k *keySearch) topic(s partitionScan) *topicKeys {
	name := s.target.Topic
	if k.byName[name] != nil {
		return k.byName[name]
	}
	topic := &topicKeys{term: s.wanted.Keys}
	k.byName[name], k.topics = topic, append(k.topics, topic)
	if s.registry != nil {
		lookup := s.registry.LookUpKey(name, *k.text)
		if topic.term, topic.subject = topic.term.WithEncodings(lookup), lookup.Subject; lookup.Err != nil {
			fmt.Fprintf(k.env.Stderr, "note: %s: every key must be read and decoded, because %v\n", printable.Line(name),
				lookup.Err)
		}
	}
	return topic
}

// reportSkipped checks one key of each topic. It runs after the search, so that it does not delay the results.
func (k *keySearch) reportSkipped() {
	for _, topic := range k.topics {
		var skipped []partitionScan
		for _, s := range topic.scans {
			if u := s.wanted.Usage; len(skipped) < maxKeySamples && (u.KeyIndex.Load() || u.ScannedBytes.Load() > 0) {
				skipped = append(skipped, s)
			}
		}
		if len(skipped) == 0 || kafka.IsInternalTopic(skipped[0].target.Topic) {
			continue
		}
		if topic.subject != "" {
			fmt.Fprintf(k.env.Stderr, "note: the key was looked up only with the schemas of the subject %s; if the topic "+
				"uses others too, search with --key\n", printable.Line(topic.subject))
		}
		for _, s := range skipped {
			if k.checkSample(s) {
				break
			}
		}
	}
}

// checkSample returns false if the partition has provided no key.
func (k *keySearch) checkSample(s partitionScan) bool {
	sample, err := inspect.SampleKey(k.fs, s.target, s.config, s.wanted.Range)
	if err != nil {
		s.wanted.Warn(fmt.Sprintf("%s: cannot check how the keys are encoded: %v", s.target.Name(), err))
		return true
	}
	if sample == nil {
		return false
	}
	if reason := s.wanted.Keys.WhySkipped(sample, s.target.Topic, s.registry); reason != "" {
		s.wanted.Warn(printable.Line(fmt.Sprintf("%s: the search skips keys like the one at offset %d: %s",
			s.target.Name(), sample.Offset, reason)))
	}
	return true
}
