package topicrestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/offline/backup"
)

// state is what the runs of one restore share, apart from the progress of the copy.
type state struct {
	origin
	Time string `json:"time,omitempty"` // the text of --time
	// Revert has the final values of the configs that are changed for the copy. Nil stands for the broker's default.
	Revert map[string]*string `json:"revert,omitempty"`
	// ForeignTopic means that someone else has created the topic, so it keeps its configs.
	ForeignTopic bool `json:"foreignTopic,omitempty"`
	// Copied means that the topic has its records and its final configs.
	Copied bool `json:"copied,omitempty"`
	// Groups has a bit for each group whose offsets are restored; see group.index. Names might not fit in a checkpoint.
	Groups big.Int `json:"groups"`
}

// topicRestore is the restore of one topic with its groups.
type topicRestore struct {
	*run
	target *copytopic.Import
	state  state

	history  backup.History
	topic    *backup.Topic
	groups   []*group // whose offsets remain to be restored
	sources  []copytopic.ImportSource
	restored []*group // by an earlier run
	unmoved  []*group // the other groups that read the topic
	stats    recordStats

	continuations []continuation // by partition
}

func (r *topicRestore) restore() error {
	for _, step := range []func() error{r.openTarget, r.choosePoint, r.selectGroups, r.readRecords, r.planCopy,
		r.findPositions, r.restoreTopic, r.restoreGroups} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (r *topicRestore) openTarget() error {
	err := r.target.Open(r.ctx)
	if saved := r.target.State(); err == nil && saved != nil {
		err = json.Unmarshal(saved, &r.state)
	}
	if err != nil {
		return fmt.Errorf("look up topic %s at %s: %w", r.As, r.Settings["bootstrap.servers"], err)
	}
	return nil
}

func (r *topicRestore) saveState() error {
	if !r.Apply {
		return nil
	}
	return r.target.SaveState(r.ctx, &r.state)
}

func (r *topicRestore) checkOtherRun() error {
	if !r.Apply {
		return nil
	}
	return r.target.CheckOtherRun(r.ctx)
}

func (r *topicRestore) planCopy() error {
	mixed, err := r.target.Plan(r.ctx, r.sources)
	if err != nil {
		return err
	}
	if r.state.Copied && !r.target.Complete() {
		r.warn(warning("lost", "topic %s has lost records that an earlier run had restored", r.As))
		r.state.Copied = false
	}
	if !mixed || r.state.Copied {
		return nil
	}
	if own, _ := r.target.Copied(); own > 0 && r.target.State() == nil {
		return fmt.Errorf("topic %s already has %s from an earlier run of this restore, whose saved state was not "+
			"found; %s", r.As, count(own, "record"), adviceForLostState)
	}
	advice := adviceForOtherRecords
	if r.target.State() != nil {
		advice = adviceForPartialRestore
	}
	return fmt.Errorf("topic %s already has records of other clients; %s", r.As, advice)
}

func (r *topicRestore) restoreTopic() error {
	source := r.source()
	source.Topic, source.TopicID = r.Topic, r.topic.ID.String()
	source.Partitions = len(r.sources)
	source.Records = r.stats.records
	for _, s := range r.sources {
		source.EndOffsets = append(source.EndOffsets, s.Info().End)
	}
	r.Report(source)
	if r.stats.records == 0 && len(r.history.WithRecords(r.Topic)) > 0 {
		r.warn(incomplete("empty", "topic %s has no committed records in restore point %d; %s", r.Topic, r.point.Number,
			SuggestPoints(r.history, r.Topic, r.Zone)))
	}
	if r.state.Copied {
		r.warn(warning("restored", "an earlier run has restored topic %s, so its records and configs are not changed", r.As))
	} else if err := r.prepareAndCopy(); err != nil {
		return err
	}
	if _, deleted := r.target.Copied(); deleted > 0 {
		r.warn(incomplete("expired", "topic %s has lost %d of the restored records to retention or DeleteRecords; to "+
			"restore them again, pass --as with another name", r.As, deleted))
	}
	return nil
}

func (r *topicRestore) prepareAndCopy() error {
	configs, err := r.prepareTopic()
	if err != nil {
		return err
	}
	r.state.Revert = configs.revert
	if err := r.saveState(); err != nil {
		return err
	}
	if err := r.changeConfigs("before the copy", configs.changes); err != nil {
		return err
	}
	err = r.copyRecords()
	if err == nil {
		err = r.checkOtherRun()
	}
	if err == nil {
		err = r.changeConfigs("after the copy", configs.revert)
	}
	if err != nil {
		if len(configs.revert) > 0 && !errors.Is(err, copytopic.ErrOtherRun) {
			r.Env.Advise("topic %s has temporary configs; a finished restore sets %s", r.As, formatConfigs(configs.revert))
		}
		return err
	}
	r.warn(configs.warnings...)
	r.warn(warning("new-offsets", "the offsets of the records change, so positions that are stored outside the restored "+
		"groups are not valid for topic %s", r.As))
	r.adviseNewerRecords()
	r.state.Copied = true
	r.state.Revert = nil
	return r.saveState()
}

func (r *topicRestore) copyRecords() error {
	copied, _ := r.target.Copied()
	what := fmt.Sprintf("copy %s to topic %s", count(r.stats.records-copied, "record"), r.As)
	if copied > 0 {
		what += fmt.Sprintf(", after the %d of an earlier run", copied)
	}
	err := r.do(Action{What: what}, func() error {
		if err := r.retry(r.checkLeaderConfigs); err != nil {
			return err
		}
		var offsets int64
		for _, s := range r.sources {
			offsets += s.Info().End - s.Info().Start
		}
		progress, end := r.Progress("copy", offsets)
		defer end()
		return r.target.Copy(r.ctx, progress)
	})
	switch {
	case errors.Is(err, copytopic.ErrOtherRecords):
		return fmt.Errorf("%w; %s", err, adviceForPartialRestore)
	case errors.Is(err, copytopic.ErrOtherRun):
		return err
	case err != nil:
		return fmt.Errorf("%w\nthe restore is incomplete: to resume it, run the same command again, with --set if a config "+
			"has rejected a record", err)
	}
	return nil
}
