package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/offline/targetconfig"
)

// The target's settings never include the credentials of --command-config if --target-server or --target-config is
// given. If the partition counts differ, a record without a key goes to its source partition modulo the count.

// findConfigs asks for the configs of the target, or for those that it would get.
func (r *Replay) findConfigs(ctx context.Context) (err error) {
	defer func() { r.maxBytes = maxBatchBytes(r.configs) }()
	if !r.targetExists() {
		r.configs, err = r.createTarget(ctx, r.target.calls().ValidateCreateTopics)
		return err
	}
	r.configs, _, err = r.target.describeConfigs(ctx)
	if err == nil || denied(err) && r.options.skipsConfigChecks() {
		return nil
	}
	return fmt.Errorf("cannot tell whether topic %s keeps the records and their timestamps: %w; that needs "+
		"DescribeConfigs on the topic. To replay without the check, pass --allow-deletion, --new-timestamps and "+
		"--overwrite", r.target.name, err)
}

// skipsConfigChecks reports whether the user accepts any configs of the target.
func (o ReplayOptions) skipsConfigChecks() bool {
	return o.AllowDeletion && o.NewTimestamps && o.Overwrite
}

// planner ignores the retention of the source. Selected records that are past it may be kept there by newer ones in
// their segments.
func (r *Replay) planner() targetconfig.Topic {
	t := targetconfig.Topic{Configs: r.configs, Now: r.env.Now(), NewTimestamps: r.options.NewTimestamps,
		AllowDeletion: r.options.AllowDeletion, HasRecords: !r.resumed && r.target.hasRecords()}
	t.Source.Configs = targetconfig.Configs{"cleanup.policy": "delete"}
	if r.selection.Compacted {
		t.Source.Configs["cleanup.policy"] = "compact"
		for key, ms := range r.selection.CompactionDelays {
			t.Source.Configs[key] = fmt.Sprint(ms)
		}
	}
	return t
}

// newTopicKeeps is the least time for which a topic that a replay creates keeps its records.
const newTopicKeeps = 24 * time.Hour

func (r *Replay) planNewTopic() {
	t, records := r.planner(), r.remaining.records()
	t.WriteTime = newTopicKeeps
	later := t
	later.Now = t.Now.Add(newTopicKeeps)
	r.newConfigs = later.ToKeep(records)
	t.Configs = maps.Clone(t.Configs)
	r.newConfigs.ApplyTo(t.Configs)
	r.newConfigs = r.newConfigs.With(t.ToAccept(records))
}

type createTopics func(context.Context, int32, int16, map[string]*string, ...string) (kadm.CreateTopicResponses, error)

// createTarget returns the configs of the new topic. It accepts a topic that someone else has just created.
func (r *Replay) createTarget(ctx context.Context, create createTopics) (targetconfig.Configs, error) {
	const defaultReplicas = -1
	t, own := r.target, map[string]*string{}
	for _, c := range r.newConfigs {
		own[c.Key] = &c.New
	}
	var response kadm.CreateTopicResponse
	err := t.retry(ctx, func() error {
		all, err := create(ctx, int32(len(r.partitions)), defaultReplicas, own, t.name)
		response = all[t.name]
		return cmp.Or(err, response.Err)
	})
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		if response.ErrMessage != "" {
			err = fmt.Errorf("%w (%s)", err, response.ErrMessage)
		}
		return nil, fmt.Errorf("topic %s does not exist, and cannot be created: %w", t.name, err)
	}
	configs := targetconfig.Configs{}
	for key, c := range response.Configs {
		configs[key] = c.MaybeValue()
	}
	return configs, nil
}

func (r *Replay) checkExisting(ctx context.Context) error {
	if !r.resumed {
		if err := r.checkNoEarlierRun(ctx); err != nil {
			return err
		}
	}
	if r.configs.Compacts() && r.hasOtherRecords() && !r.options.Overwrite {
		return fmt.Errorf("topic %s is compacted and has records, so replayed values would replace newer values of their "+
			"keys: pass --overwrite if you want that, or --as to choose another topic", r.target.name)
	}
	t, records := r.planner(), targetconfig.Records{}
	reader := r.target.newReader(ctx)
	defer reader.close()
	for id, p := range r.remaining.partitions {
		if err := reader.findDisplaced(t, int32(id), &p.records); err != nil {
			return err
		}
		records.Merge(p.records)
	}
	return refusal(r.options.ConfigsCommand, r.target.name, t.ToKeep(records), t.ToAccept(records))
}

// hasOtherRecords ignores the records that precede the saved plan, because its first run has decided about those.
func (r *Replay) hasOtherRecords() bool {
	saved := r.partitions
	if r.previous != nil {
		saved = r.previous.partitions
	} else if !r.resumed {
		return r.target.hasRecords()
	}
	return slices.ContainsFunc(saved, func(p *partition) bool {
		return r.target.offsets[p.id].end > p.TargetStart+p.Records
	})
}

// checkAccess returns an error if the target, which need not exist yet, would not let the user write the records.
func (r *Replay) checkAccess(ctx context.Context) error {
	needed := []kmsg.ACLOperation{kmsg.ACLOperationWrite, kmsg.ACLOperationRead}
	if !r.options.skipsConfigChecks() {
		needed = append(needed, kmsg.ACLOperationDescribeConfigs)
	}
	if err := r.target.checkOperations(ctx, needed...); err != nil || r.resumed {
		return err
	}
	_, err := r.target.initProducer(ctx) // a producer id that is never used has no effect
	if refusesIdempotence(err) {
		return fmt.Errorf("the target does not allow idempotent producers, so a retry could duplicate records; before "+
			"Kafka 2.8, they need IdempotentWrite on the cluster: %w", err)
	}
	return err
}

// prepareTarget creates the missing topic.
func (r *Replay) prepareTarget(ctx context.Context) error {
	if _, err := r.createTarget(ctx, r.target.calls().CreateTopics); err != nil {
		return err
	}
	if err := r.target.lookUp(ctx, 1); err != nil {
		return err
	}
	if n := len(r.target.partitions); n != len(r.partitions) {
		return fmt.Errorf("another client has just created topic %s with %d partitions: run the command again",
			r.target.name, n)
	}
	r.store.open(r.target)
	for _, step := range []func(context.Context) error{r.target.findOffsets, r.store.checkOtherRun, r.findConfigs} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return r.checkExisting(ctx) // the defaults of the brokers may differ from those of the controller
}
