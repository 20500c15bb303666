package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/parallel"
	"tidemark/internal/human/shell"
	"tidemark/internal/offline/targetconfig"
)

// A read-only broker deletes nothing, so it counts as a source with unlimited retention, and so does a topic whose
// configs the user may not describe.

// describeConfigs also reports whether the broker applies the configs. One in read-only mode does not.
func (t *topic) describeConfigs(ctx context.Context) (configs targetconfig.Configs, applied bool, err error) {
	err = t.retry(ctx, func() error {
		request := cli.DescribeConfigsRequests(kmsg.ConfigResourceTypeTopic, []string{t.name}, nil)[0]
		response, err := request.RequestWith(ctx, t.admin.Client())
		if err != nil || len(response.Resources) != 1 {
			return cmp.Or(err, errors.New("the response lacks the topic"))
		}
		configs = targetconfig.Configs{}
		for _, c := range response.Resources[0].Configs {
			configs[c.Name] = cli.OrNull(c.Value)
			applied = applied || c.Name == "retention.ms" && !c.ReadOnly
		}
		return kerr.ErrorForCode(response.Resources[0].ErrorCode)
	})
	return configs, applied && err == nil, err
}

// maxBatchBytes returns the size of the largest batch that a topic accepts, or Kafka's default if that is unknown. A
// batch that turns out to be too large is split.
func maxBatchBytes(configs targetconfig.Configs) int {
	limit := configs.Number("max.message.bytes")
	if limit < 0 {
		limit = 1<<20 + 12
	}
	for _, key := range []string{"segment.bytes", "internal.segment.bytes"} {
		if configs.Below(key, limit) {
			limit = configs.Number(key)
		}
	}
	return int(limit)
}

// checkConfigs refuses a target that would delete, alter or reject the records. The topic is not this command's own, so
// it changes nothing.
func (c *copier) checkConfigs(ctx context.Context) error {
	configs, _, err := c.target.describeConfigs(ctx)
	c.maxBytes = maxBatchBytes(configs)
	if configs.Expires() {
		c.segmentMs = configs.Number("segment.ms")
	}
	switch {
	case err == nil:
	case c.allowsDeletion && c.newTimestamps, denied(err) && c.mayHaveWritten(): // the first run has decided
		return ctx.Err()
	default:
		return fmt.Errorf("cannot tell whether topic %s keeps the records and their timestamps: %w; that needs "+
			"DescribeConfigs on the topic. To copy without the check, pass --allow-deletion and --new-timestamps", c.as, err)
	}
	if !slices.ContainsFunc(c.partitions, func(p *partition) bool { return p.first < p.end }) {
		return nil
	}
	target := targetconfig.Topic{Configs: configs, Now: c.env.Now(), NewTimestamps: c.newTimestamps,
		AllowDeletion: c.allowsDeletion, HasRecords: c.appends && c.target.hasRecords()}
	source, applied, err := c.source.describeConfigs(ctx)
	switch {
	case c.allowsDeletion:
	case applied:
		target.Source.Configs = source
	case err != nil && !denied(err):
		return fmt.Errorf("describe the configs of topic %s at %s: %w", c.topic, c.from, err)
	}
	records, err := c.surveySource(ctx, target)
	if err != nil {
		return err
	}
	return refusal(c.configsCommand, c.as, target.ToKeep(records), target.ToAccept(records))
}

// refusal returns nil if the target needs no change.
func refusal(tool shell.Command, topic string, toKeep, toAccept targetconfig.Changes) error {
	changes := toKeep.With(toAccept)
	if len(changes) == 0 {
		return nil
	}
	text := fmt.Sprintf("in topic %s, %s\nto fix that, run: %s\nto undo the fix once the consumers have read the "+
		"records, run: %s", topic, changes.Harms(), changes.Command(tool, topic), changes.Undo().Command(tool, topic))
	if len(toKeep) > 0 {
		text += "\nif the topic is meant to delete those records, pass --allow-deletion instead"
	}
	if slices.ContainsFunc(toAccept, func(c targetconfig.Change) bool { return c.Old == "LogAppendTime" }) {
		text += "\nif the records are meant to get the time of the copy, pass --new-timestamps instead"
	}
	return errors.New(text)
}

// maxParallelSurveys limits the memory for fetches and keys.
const maxParallelSurveys = 8

// surveySource includes the records that an earlier run has copied, because the target must keep them too.
func (c *copier) surveySource(ctx context.Context, target targetconfig.Topic) (all targetconfig.Records, err error) {
	needs := target.Needs()
	var tooNew, withinLag map[int32]int64
	if needs.AfterMs < math.MaxInt64 {
		tooNew, err = c.source.offsetsFrom(ctx, needs.AfterMs+1)
	}
	if pastLag := target.PastLag(); pastLag != nil && err == nil {
		withinLag, err = c.source.offsetsFrom(ctx, pastLag.KeptMs())
	}
	if err != nil {
		return all, fmt.Errorf("read topic %s at %s: %w", c.topic, c.from, err)
	}
	reader := c.source.newReader(ctx)
	defer reader.close()
	targetReader := c.target.newReader(ctx)
	defer targetReader.close()
	var mu sync.Mutex
	err = parallel.For(maxParallelSurveys, len(c.partitions), func(i int) error {
		p := c.partitions[i]
		s, offsets := &survey{needs: needs, keys: map[uint64]bool{}}, offsetRange{p.first, p.end}
		_, hasTooNew := tooNew[p.id]
		s.needs.Timestamps = needs.Timestamps || hasTooNew
		protectedFrom, isProtected := withinLag[p.id]
		if s.done() && !isProtected || offsets.empty() {
			return nil
		}
		log, err := reader.open(p.id, offsets)
		if err != nil {
			return err
		}
		if isProtected {
			pastLag := target.PastLag()
			err = p.addBatches(log, max(protectedFrom, p.first), pastLag)
			s.records.CompactsEarly = pastLag.ExpiresEarly()
			s.needs.Keys = needs.Keys || s.records.CompactsEarly
		}
		q := queryFor(offsets)
		q.Committed = !p.Uncommitted
		if !s.done() && (err == nil || endsCopy(err)) {
			err = s.read(log, q, &batcher{offsets: offsets, starts: p.starts, maxBytes: c.maxBytes, sizes: pipelinedSizes})
		}
		if overdue := target.Overdue(s.records); overdue != nil && err == nil {
			err = c.readOverdue(ctx, log, p, overdue)
			s.records.ExpiresEarly = overdue.ExpiresEarly()
		}
		if err != nil && !endsCopy(err) {
			return fmt.Errorf("read %s-%d at %s: %w", c.topic, p.id, c.from, err)
		}
		if p.Records == 0 { // otherwise the first run has decided
			if err := targetReader.findDisplaced(target, p.id, &s.records); err != nil {
				return err
			}
		}
		mu.Lock()
		defer mu.Unlock()
		all.Merge(s.records)
		return nil
	})
	return all, err
}

// endsCopy reports whether the copy will stop at the same error of the source, and say how to go on.
func endsCopy(err error) bool {
	return errors.Is(err, kerr.CorruptMessage) || errors.Is(err, clusterlog.ErrNoRecords) ||
		errors.Is(err, clusterlog.ErrPossibleGap)
}

// offsetsFrom returns the first offset with a timestamp of at least ms, for the partitions that have one.
func (t *topic) offsetsFrom(ctx context.Context, ms int64) (map[int32]int64, error) {
	found := map[int32]int64{}
	return found, t.retry(ctx, func() error {
		listed, err := t.calls().ListOffsetsAfterMilli(ctx, max(ms, 0), t.name)
		for id, o := range listed[t.name] {
			if o.Err == nil && o.Timestamp >= max(ms, 0) { // otherwise the client has filled in the end offset
				found[id] = o.Offset
			}
		}
		return cmp.Or(err, listed.Error())
	})
}
