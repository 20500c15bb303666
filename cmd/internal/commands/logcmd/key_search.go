package logcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/human/printable"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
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

// topicKeys is the search for the key in one topic. A sample is a key from either end of a partition, which shows how
// the topic's keys are encoded.
type topicKeys struct {
	term    *inspect.Term
	subject string // set if only its schemas were used
	samples []inspect.SampledKey
	scans   []partitionScan
	matched bool
}

// needsSample is false if a search for the stored bytes has found the key through indexes alone. A sample could then
// download as much from object storage as the whole search.
func (t *topicKeys) needsSample() bool {
	return !t.matched || slices.ContainsFunc(t.scans, func(s partitionScan) bool {
		return s.wanted.Usage.Unindexed.Load() > 0 || s.wanted.Usage.ScannedBytes.Load() > 0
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
	s.wanted.WholeKey = topic.term
	if s.wanted.Usage == nil {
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

// plan looks up the key in all topics before the search, because a sample would interrupt a cluster's read-ahead.
func (k *keySearch) plan(s *selection) {
	if k.text == nil || s.registry == nil || len(k.topics) > 0 {
		return
	}
	byTopic := map[string][]partitionScan{}
	for _, t := range s.targets {
		byTopic[t.Topic] = append(byTopic[t.Topic], partitionScan{t, s.configOf(t), s.wanted, s.registry})
	}
	for _, t := range s.targets {
		scans := byTopic[t.Topic]
		if k.byName[t.Topic] == nil {
			k.addTopic(scans[0], k.sample(scans))
		}
	}
}

func (k *keySearch) topic(s partitionScan) *topicKeys {
	if k.byName[s.target.Topic] == nil {
		k.addTopic(s, nil)
	}
	return k.byName[s.target.Topic]
}

func (k *keySearch) addTopic(s partitionScan, samples []inspect.SampledKey) {
	name := s.target.Topic
	topic := &topicKeys{term: s.wanted.WholeKey, samples: samples}
	k.byName[name] = topic
	k.topics = append(k.topics, topic)
	if s.registry == nil {
		return
	}
	var keys []*schemas.Decoded
	for _, sample := range samples {
		keys = append(keys, sample.Decode(s.registry))
	}
	lookup := s.registry.LookUpKey(name, *k.text, keys...)
	if lookup.Err == nil && lookup.HasSchemas && lookup.Subject != "" && k.omitted.strict {
		lookup.Err = errors.New("--fail-if-partial is given, and a lookup would skip keys with schemas of other subjects")
	}
	for _, sample := range samples {
		lookup.Err = cmp.Or(lookup.Err, sample.CheckLookup(s.registry))
	}
	topic.term = topic.term.WithEncodings(lookup)
	topic.subject = lookup.Subject
	if lookup.Err != nil {
		fmt.Fprintf(k.Env.Stderr, "note: %s: every key must be read and decoded, because %v\n", printable.Line(name),
			lookup.Err)
	}
}

// sample reads records from the first partition of a topic that has keys. A search that decodes samples every
// partition.
func (k *keySearch) sample(partitions []partitionScan) (all []inspect.SampledKey) {
	tried := 0
	for _, s := range partitions {
		decodes := s.registry != nil
		enough := tried >= maxKeySamples || slices.ContainsFunc(all, inspect.SampledKey.HasKey)
		if kafka.IsInternalTopic(s.target.Topic) || enough && !decodes {
			break
		}
		samples, err := inspect.SampleEnds(k.FS, s.target, s.config, s.wanted.Range, decodes)
		all = append(all, samples...)
		if err != nil {
			s.wanted.Warn(fmt.Sprintf("%s: cannot check how the keys are encoded: %v", s.target.Name(), err))
			break
		}
		if len(samples) > 0 {
			tried++
		}
	}
	return all
}

// reportSkipped says which keys the lookups since its last call cannot have found.
func (k *keySearch) reportSkipped() {
	defer func() {
		for _, topic := range k.topics {
			topic.scans = nil
		}
	}()
	skips := "" // a sample says nothing about the other records
	for _, topic := range k.topics {
		skipped := slices.DeleteFunc(slices.Clone(topic.scans), func(s partitionScan) bool { return !usedLookup(s) })
		if len(skipped) == 0 || kafka.IsInternalTopic(skipped[0].target.Topic) {
			continue
		}
		switch {
		case skipped[0].registry == nil:
			if topic.needsSample() { // after the search, so that it does not delay the results
				topic.samples = k.sample(skipped[:min(len(skipped), maxKeySamples)])
			}
		case topic.subject == "":
			skips = cmp.Or(skips, "an unknown schema")
		case len(k.topics) == 1:
			skips = "a schema outside the subject " + printable.Line(topic.subject)
		default:
			skips = "a schema outside the subject TOPIC-key"
		}
		topic.checkSamples(skipped[0])
	}
	if skips != "" {
		fmt.Fprintf(k.Env.Stderr, "note: the lookup skips keys with %s or with an unusual encoding; to decode every key, "+
			"search with --key\n", skips)
	}
	// A search that ends without a match has a note of its own.
	hasResults := k.follows || slices.ContainsFunc(k.topics, func(t *topicKeys) bool { return t.matched })
	if hasResults && slices.ContainsFunc(k.topics, k.mayMissEncodedKeys) {
		fmt.Fprintln(k.Env.Stderr, "note: only keys that are stored as this text match; to find encoded keys too, "+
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
	return len(t.scans) > 0 && t.scans[0].registry == nil && !kafka.IsInternalTopic(t.scans[0].target.Topic) &&
		(json.Valid([]byte(*k.text)) || slices.ContainsFunc(t.scans, usedLookup))
}

func (t *topicKeys) checkSamples(s partitionScan) {
	for _, sample := range t.samples {
		if reason := t.term.WhySkipped(sample, s.registry); reason != "" {
			s.wanted.Warn(printable.Line(fmt.Sprintf("%s: the search skips keys like the one at offset %d: %s",
				sample.Target.Name(), sample.Offset, reason)))
			return
		}
	}
}
