package copytopic

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"tidemark/internal/kafka"
)

// ReplaySource is a partition with selected records.
type ReplaySource struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	TopicID   string `json:"topicId"`
	// The selected records are among the offsets [Start, End).
	Start   int64 `json:"start"`
	End     int64 `json:"end"`
	Records int64 `json:"records"`
	// Base converts its offsets to positions.
	Base int64 `json:"base"`
}

// Name returns the topic and the partition.
func (s ReplaySource) Name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: s.Topic, Partition: s.Partition}
}

// ReplayPlan is what the first run of a [Replay] has selected.
type ReplayPlan struct {
	FromMs  *int64         `json:"fromMs"`
	ToMs    *int64         `json:"toMs"`
	Sources []ReplaySource `json:"sources"`
	// ByKey has the topics whose records are partitioned by key.
	ByKey []string `json:"byKey"`
	// Partial says why the selection lacks records, or is empty.
	Partial string `json:"partial"`
}

// replayPlan never changes once it is saved. Its slices have an element for each target partition.
type replayPlan struct {
	ReplayPlan
	ProducerID int64   `json:"producerId"`
	Records    []int64 `json:"records"`
	// TargetStarts are the end offsets of the target before the first write.
	TargetStarts []int64 `json:"targetStarts"`
}

// id is the same for plans that write the same records.
func (p *replayPlan) id() string {
	text, _ := json.Marshal([]any{p.Sources, p.ByKey, p.ProducerID, p.Records}) // cannot fail for these types
	return shortHash(text)
}

func shortHash(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%x", sum[:6])
}

// againBits is the number of low bits in which the producer ids of the replays of one selection differ.
const againBits = 24

// replayProducerID is derived, so that a run finds the records of earlier ones even without a checkpoint.
func replayProducerID(selection, target, again string) int64 {
	hash := func(text string) int64 {
		sum := sha256.Sum256([]byte(text))
		return int64(binary.BigEndian.Uint64(sum[:]) % lowestDerivedID)
	}
	const low = 1<<againBits - 1
	return lowestDerivedID | hash(target+" "+selection)&^low | hash(again)&low
}

// isOutput reports whether a replay of the same selection to the same topic has used a producer id.
func (p *replayPlan) isOutput(producerID int64) bool {
	return producerID>>againBits == p.ProducerID>>againBits
}

// newPlan leaves the offsets and counts to the survey.
func (r *Replay) newPlan() {
	s, partitions := r.selection, len(r.target.partitions)
	if !r.targetExists() {
		partitions = int(slices.Max(slices.Collect(maps.Values(s.Partitions))))
	}
	r.plan = &replayPlan{ReplayPlan: ReplayPlan{FromMs: s.FromMs, ToMs: s.ToMs, Sources: slices.Clone(s.Sources)},
		ProducerID: replayProducerID(s.Identity, r.target.name, r.options.Again),
		Records:    make([]int64, partitions), TargetStarts: make([]int64, partitions)}
	for i := range r.plan.Sources {
		r.plan.Sources[i].End = math.MaxInt64
	}
	for _, name := range slices.Sorted(maps.Keys(s.Partitions)) {
		if int(s.Partitions[name]) != partitions {
			r.plan.ByKey = append(r.plan.ByKey, name)
		}
	}
	for i, offsets := range r.target.offsets {
		r.plan.TargetStarts[i] = offsets.end
	}
	r.startPartitions()
}

// startPartitions puts all target partitions at the start of the plan.
func (r *Replay) startPartitions() {
	for i, start := range r.plan.TargetStarts {
		r.partitions = append(r.partitions, &partition{id: int32(i),
			checkpoint: checkpoint{Producer: &producer{ID: r.plan.ProducerID}, TargetStart: start, TargetOffset: start}})
	}
	r.starts = make([]int64, len(r.partitions))
}

// checkSources returns an error if the same command now means other partitions. It ignores additional ones.
func (p *replayPlan) checkSources(current []ReplaySource) error {
	ids := map[kafka.TopicPartition]string{}
	for _, s := range current {
		ids[s.Name()] = s.TopicID
	}
	missing := false
	for _, s := range p.Sources {
		id, found := ids[s.Name()]
		if found && id != s.TopicID {
			return fmt.Errorf("%w: topic %s was deleted and created again since the first run", ErrNotExactlyOnce, s.Topic)
		}
		missing = missing || !found
		delete(ids, s.Name())
	}
	if missing && len(ids) > 0 {
		return fmt.Errorf("%w: the first run has read other partitions with the same command", ErrNotExactlyOnce)
	}
	return nil
}

// describe names the record at a position.
func (p *replayPlan) describe(position int64) string {
	i := slices.IndexFunc(p.Sources, func(s ReplaySource) bool { return position < s.Base+s.End })
	if i < 0 {
		return "the last record"
	}
	return fmt.Sprintf("the record at offset %d of %s", max(position-p.Sources[i].Base, p.Sources[i].Start),
		p.Sources[i].Name())
}
