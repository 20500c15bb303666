package copytopic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/targetconfig"
)

// ErrNotExactlyOnce means that a [Replay] cannot tell which of its records the target has.
var ErrNotExactlyOnce = errors.New("the replay cannot write each record exactly once")

// ReplayOptions describe the target of a [Replay].
type ReplayOptions struct {
	Env            *cli.Env
	Settings       cli.Properties // of the client
	ConfigsCommand shell.Command  // starts a kafka-configs command for the cluster
	Timeout        time.Duration  // how long a request is retried

	Writes                       bool // Write will be called
	NewTimestamps, AllowDeletion bool
	Overwrite                    bool // a compacted target may have records
	CatchUp                      bool // later runs continue from this one, so it saves even a plan without records
	// Again distinguishes replays of the same selection.
	Again string
}

// A Selection is the records to replay.
type Selection struct {
	// Identity is the same for all selections that are sure to have the same records.
	Identity     string
	FromMs, ToMs *int64
	Sources      []ReplaySource   // End is the offset up to which each can be read now
	Partitions   map[string]int32 // of each topic, selected or not
	Compacted    bool             // all of its topics are
	// CompactionDelays has the longest value of each config that delays compaction in those topics.
	CompactionDelays map[string]int64
	// Unreadable reports whether a Read after the survey has skipped records that the source may still have.
	Unreadable func() bool
	// Read calls each for one source after another, and stops at the first error. The scan that it passes is limited to
	// the offsets of that source.
	Read func(what string, sources []ReplaySource, each func(i int, scan BatchScan) error) error
}

// A BatchScan visits stored batches, with the offsets of their selected records, or nil for all.
type BatchScan func(visit func(batch []byte, offsets []int64) error) error

// Replay writes a selection of records to a topic exactly once. Call Open, Survey, Check and Write.
//
// The first run reads the whole selection before it writes, and saves a plan with the offsets and counts that it has
// found. Later runs follow that plan. As in an [Import], all runs share a producer, whose sequence numbers count the
// records of each target partition. Several sources can feed one partition, so checkpoints have positions instead of
// offsets: the offsets of each source are shifted past those of the sources before it.
type Replay struct {
	writer
	options   ReplayOptions
	store     replayStore
	selection Selection
	plan      *replayPlan  // nil until Open has found one, or Survey has begun
	resumed   bool         // an earlier run has saved the plan
	previous  *predecessor // nil before Advance

	configs    targetconfig.Configs // of the target, or those that a new topic gets; nil if unknown
	newConfigs targetconfig.Changes // of the topic that Write creates

	starts    []int64 // by target partition, the position at which this run begins
	earlier   int64   // the number of records that earlier runs have written
	remaining replaySurvey
}

// NewReplay returns a replay into the named topic, which need not exist yet. The caller closes it.
func NewReplay(admin *cli.Admin, name string, o ReplayOptions) *Replay {
	r := &Replay{options: o, writer: writer{env: o.Env, sharesProducer: true,
		target: &topic{admin: admin, name: name, timeout: o.Timeout, settings: o.Settings}}}
	r.beforeWrite = func(ctx context.Context, id int32, c checkpoint) error {
		return r.store.save(ctx, map[int32]checkpoint{id: c})
	}
	return r
}

// Close releases the connections to the leaders and the temporary file.
func (r *Replay) Close() {
	r.pipelines.close()
	r.remaining.spool.close()
}

// Open looks up the target, and what earlier runs have written. A command is the same in all runs of a replay.
func (r *Replay) Open(ctx context.Context, command string) error {
	r.store.command = fmt.Sprintf("%q %q", command, r.options.Again)
	err := r.target.lookUp(ctx, 0)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		r.store.open(r.target)
		return r.store.checkAccess(ctx)
	}
	if err == nil {
		err = r.target.findOffsets(ctx) // before the store is read, so that these precede the records of any other run
	}
	if err != nil {
		return fmt.Errorf("look up topic %s: %w", r.target.name, err)
	}
	r.store.open(r.target)
	if err := r.store.checkAccess(ctx); err != nil {
		return err
	}
	if r.plan, err = r.store.load(ctx); err != nil || r.plan == nil {
		return err
	}
	r.resumed = true
	return r.resume(ctx)
}

// TargetID returns zero for a target that Open has not found and Write has not created.
func (r *Replay) TargetID() kafka.UUID { return kafka.UUID(r.target.id) }

// FindTarget returns the id of the target's cluster and its own, if it exists. It also finds a target that another
// client has created since Open.
func (r *Replay) FindTarget(ctx context.Context) (cluster string, id kafka.UUID, _ error) {
	t := *r.target // a copy, because Write checks a topic that Open has not found
	if !r.targetExists() {
		if err := t.lookUp(ctx, 0); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return "", kafka.UUID{}, fmt.Errorf("look up topic %s: %w", t.name, err)
		}
	}
	return t.cluster, kafka.UUID(t.id), nil
}

func (r *Replay) targetExists() bool { return len(r.target.partitions) > 0 }

// ReplayStatus describes a replay. Before Survey, it has only what earlier runs have saved.
type ReplayStatus struct {
	ReplayPlan
	Resumed bool // an earlier run has saved the plan
	// Of the selected records, earlier runs have written Earlier and this one Written. The source has lost Lost of the
	// others since the first run.
	Selected, Earlier, Written, Lost int64
	Partitions                       int // of the target
	// NewTopic means that the target did not exist. It gets NewConfigs.
	NewTopic   bool
	NewConfigs targetconfig.Changes
}

// Status must not be called during another call.
func (r *Replay) Status() ReplayStatus {
	if r.plan == nil {
		return ReplayStatus{}
	}
	s := ReplayStatus{ReplayPlan: r.plan.ReplayPlan, Resumed: r.resumed, Earlier: r.earlier, Written: -r.earlier,
		Partitions: len(r.plan.Records), NewTopic: r.remaining.forNewTopic, NewConfigs: r.newConfigs}
	for _, p := range r.partitions {
		s.Selected += r.plan.Records[p.id]
		s.Written += p.Records
	}
	s.Lost = s.Selected - s.Earlier - r.remaining.total() + r.remaining.lost
	return s
}

// Survey reads the records that remain to be written, and changes nothing.
func (r *Replay) Survey(ctx context.Context, s Selection) error {
	r.selection = s
	if !r.resumed {
		r.newPlan()
	} else if err := r.plan.checkSources(s.Sources); err != nil {
		return err
	}
	r.remaining = replaySurvey{forNewTopic: !r.targetExists()}
	if r.resumed && r.isComplete() {
		return nil
	}
	if err := r.findConfigs(ctx); err != nil {
		return err
	}
	if err := r.survey(); err != nil {
		return err
	}
	for _, p := range r.partitions {
		found := r.remaining.partitions[p.id].count
		switch expected := r.plan.Records[p.id] - p.Records + p.ahead; {
		case !r.resumed:
			r.plan.Records[p.id] = found
		case found > expected, found < expected && p.ahead > 0:
			return fmt.Errorf("%w: the selection has changed since the first run, and now has %d records instead of %d "+
				"left for %s", ErrNotExactlyOnce, found, expected, r.target.partition(p.id))
		default:
			r.remaining.partitions[p.id].count -= p.ahead
		}
	}
	return nil
}

func (r *Replay) isComplete() bool {
	return !slices.ContainsFunc(r.partitions, func(p *partition) bool { return !r.hasAll(p) })
}

func (r *Replay) hasAll(p *partition) bool { return p.Records >= r.plan.Records[p.id] }

// Check returns an error if the remaining records should not be written to the target. It changes nothing.
func (r *Replay) Check(ctx context.Context) error {
	if r.remaining.total() == 0 && (r.resumed || !r.options.CatchUp) {
		return nil
	}
	if err := r.checkAccess(ctx); err != nil {
		return err
	}
	if !r.targetExists() {
		r.planNewTopic()
		return nil
	}
	return r.checkExisting(ctx)
}

// Write creates the target if needed, saves the plan, and writes the remaining records. A new plan keeps partial and
// heldBack. progress starts a progress bar for records that are not read again.
func (r *Replay) Write(ctx context.Context, partial string, heldBack bool,
	progress func(records int64) (add func(int64), end func())) error {
	if !r.resumed {
		if r.remaining.total() == 0 && !r.options.CatchUp {
			return nil
		}
		r.plan.Partial, r.plan.HeldBack = partial, heldBack
	}
	if !r.targetExists() {
		if err := r.prepareTarget(ctx); err != nil {
			return err
		}
	}
	err := r.store.claim(ctx, r.plan, r.checkpoints())
	if errors.Is(err, ErrOtherRun) && r.remaining.total() == 0 {
		return nil
	}
	if err != nil || r.remaining.total() == 0 {
		return err
	}
	err = r.writeAndSave(ctx, progress)
	if errors.Is(err, ErrOtherRun) {
		return r.checkLateBatches(ctx)
	}
	return err
}

func (r *Replay) writeAndSave(ctx context.Context, progress func(int64) (func(int64), func())) error {
	err := r.writeRemaining(ctx, progress)
	if err == nil {
		err = r.verify(ctx)
	}
	if errors.Is(err, ErrOtherRun) || ctx.Err() != nil {
		return err
	}
	if err != nil { // the checkpoints are true already, so this is not worth another timeout
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, interruptGrace)
		defer cancel()
		_ = r.store.save(ctx, r.checkpoints())
		return err
	}
	return r.store.save(ctx, r.checkpoints())
}

// checkpoints leaves out the partitions whose position is not known.
func (r *Replay) checkpoints() map[int32]checkpoint {
	all := map[int32]checkpoint{}
	for _, p := range r.partitions {
		if p.ahead == 0 || r.hasAll(p) {
			all[p.id] = p.checkpoint
		}
	}
	return all
}
