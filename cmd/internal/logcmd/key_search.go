package logcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"tidemark/internal/human/printable"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
)

// keySearch adapts --key-equals to the schemas of each topic. A key index and a broker's scan compare only stored
// bytes, so it also reports the encoded keys that they may have skipped.
type keySearch struct {
	*options
	text    *string // nil without --key-equals
	follows bool
	topics  []*topicKeys
	byName  map[string]*topicKeys
}

type topicKeys struct {
	term    *inspect.Term
	subject string // set if only its schemas were used
	scans   []partitionScan
	matched bool
}

// needsSample is false if a search for the stored bytes has found the key through indexes alone. A sample could then
// download as much from object storage as the whole search.
func (t *topicKeys) needsSample() bool {
	return !t.matched || slices.ContainsFunc(t.scans, func(s partitionScan) bool {
		return s.registry != nil || s.wanted.Usage.Unindexed.Load() > 0 || s.wanted.Usage.ScannedBytes.Load() > 0
	})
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

// run calls read, and notes whether it has found the key.
func (k *keySearch) run(s partitionScan, read func(partitionScan) error) error {
	if k.text == nil {
		return read(s)
	}
	s.wanted.State = cmp.Or(s.wanted.State, new(inspect.CatState))
	err := read(s)
	if s.wanted.State.Records > 0 {
		k.topic(s).matched = true
	}
	return err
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
	decoded := false
	for _, topic := range k.topics {
		var skipped []partitionScan
		for _, s := range topic.scans {
			if len(skipped) < maxKeySamples && usedLookup(s) {
				skipped = append(skipped, s)
			}
		}
		if len(skipped) == 0 || kafka.IsInternalTopic(skipped[0].target.Topic) || !topic.needsSample() {
			continue
		}
		decoded = decoded || skipped[0].registry != nil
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
	if decoded { // a sample says nothing about the other records
		fmt.Fprintln(k.env.Stderr, "note: the lookup skips keys with an unknown schema or an unusual encoding; "+
			"to decode every key, search with --key")
	}
	// A search that ends without a match has a note of its own.
	hasResults := k.follows || slices.ContainsFunc(k.topics, func(t *topicKeys) bool { return t.matched })
	if hasResults && slices.ContainsFunc(k.topics, k.mayMissEncodedKeys) {
		fmt.Fprintln(k.env.Stderr, "note: only keys that are stored as this text match; to find encoded keys too, "+
			"add --decode")
	}
}

// usedLookup reports whether a key index or a broker has skipped the records with other stored keys.
func usedLookup(s partitionScan) bool {
	return s.wanted.Usage.KeyIndex.Load() || s.wanted.Usage.ScannedBytes.Load() > 0
}

// mayMissEncodedKeys reports whether a search without --decode can skip an encoding of the key without a warning. A
// scan of all records warns about an encoded string, but the encoding of a number or an object lacks its text.
func (k *keySearch) mayMissEncodedKeys(t *topicKeys) bool {
	first := t.scans[0]
	return first.registry == nil && !kafka.IsInternalTopic(first.target.Topic) &&
		(json.Valid([]byte(*k.text)) || slices.ContainsFunc(t.scans, usedLookup))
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
