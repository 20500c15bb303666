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

// Later releases must derive the same group and the same hashes of the selection and of --again, or they would repeat a
// replay.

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
	// HeldBack means that it lacks records after its end offsets, because a transaction was open.
	HeldBack bool `json:"heldBack,omitempty"`
	// Generation is the number of plans that have preceded this one. See [Replay.Advance].
	Generation int `json:"generation,omitempty"`
}

// replayPlan never changes once it is saved. Its slices have an element for each target partition.
type replayPlan struct {
	ReplayPlan
	ProducerID int64   `json:"producerId"`
	Records    []int64 `json:"records"`
	// TargetStarts are the end offsets of the target before the first write.
	TargetStarts []int64 `json:"targetStarts"`
	// Seen has the end offsets of the sources when the plan was made, and Covered those of the preceding plans' records.
	Seen    sourceMarks `json:"seen"`
	Covered sourceMarks `json:"covered,omitempty"`
}

// id is the same for plans that write the same records.
func (p *replayPlan) id() string {
	text, _ := json.Marshal([]any{p.Sources, p.ByKey, p.ProducerID, p.Records, p.Generation}) // cannot fail
	return shortHash(text)
}

func shortHash(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf("%x", sum[:6])
}

// A producer id is derived, so that a run finds the records of earlier ones even without a checkpoint. From its high
// bits to its low ones, it has hashes of the selection, of [ReplayOptions.Again], and of the target's end offsets
// before the first plan. Each later plan adds one to the last part.
const (
	againBits = 18
	startBits = 16
)

func hashBits(value any, bits int) int64 {
	sum := sha256.Sum256(fmt.Append(nil, value))
	return int64(binary.BigEndian.Uint64(sum[:]) >> (64 - bits))
}

// replayID returns the bits that the producer ids of all plans of a replay share.
func replayID(selection, target, again string) int64 {
	const selectionBits = 62 - againBits - startBits
	return lowestDerivedID>>startBits | hashBits(target+" "+selection, selectionBits)<<againBits |
		hashBits(again, againBits)
}

// setProducer chooses the id of a first plan. It differs from that of an earlier replay whose groups were deleted,
// because a broker remembers a producer even after its records are gone, and would take the first batches for retries.
func (p *replayPlan) setProducer(replayID int64) {
	p.ProducerID = replayID<<startBits | hashBits(p.TargetStarts, startBits)
}

// nextProducerID returns the id for the plan that follows. With another hash, two of a few hundred plans would probably
// have the same id.
func (p *replayPlan) nextProducerID() int64 {
	const mask = 1<<startBits - 1
	return p.ProducerID&^mask | (p.ProducerID+1)&mask
}

// isOwn reports whether a producer id belongs to any plan of this replay.
func (p *replayPlan) isOwn(producerID int64) bool {
	return producerID>>startBits == p.ProducerID>>startBits
}

// isOutput reports whether a replay of the same selection to the same topic has used a producer id.
func (p *replayPlan) isOutput(producerID int64) bool {
	return producerID>>(againBits+startBits) == p.ProducerID>>(againBits+startBits)
}

// newPlan leaves the offsets and counts to the survey.
func (r *Replay) newPlan() {
	s, partitions := r.selection, len(r.target.partitions)
	if !r.targetExists() {
		partitions = int(slices.Max(slices.Collect(maps.Values(s.Partitions))))
	}
	r.plan = &replayPlan{ReplayPlan: ReplayPlan{FromMs: s.FromMs, ToMs: s.ToMs, Sources: slices.Clone(s.Sources)},
		Records: make([]int64, partitions), TargetStarts: make([]int64, partitions)}
	r.plan.Seen = sourceMarks{}
	for i, source := range s.Sources {
		r.plan.Seen[source.key()] = source.End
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
	if r.previous == nil {
		r.plan.setProducer(replayID(s.Identity, r.target.name, r.options.Again))
	} else {
		r.plan.follow(r.previous.plan)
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
