package topicrestore

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/big"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/scan"
)

// state is what the runs of one restore share, apart from the progress of the copy.
type state struct {
	origin
	Time string `json:"time,omitempty"` // the text of --time
	// Revert has the final values of the configs that are changed for the copy. Nil stands for the broker's default.
	Revert map[string]*string `json:"revert,omitempty"`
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

	history backup.History
	topic   *backup.Topic
	groups  []*group // whose offsets remain to be restored
	sources []scan.Source
	stats   recordStats
	mixed   bool // the target has records of other clients before restored ones
}

func (r *topicRestore) restore() error {
	for _, step := range []func() error{r.openTarget, r.choosePoint, r.selectGroups, r.readRecords, r.planCopy,
		r.restoreTopic, r.restoreGroups} {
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

func (r *topicRestore) planCopy() (err error) {
	if r.mixed, err = r.target.Plan(r.ctx, r.sources); r.mixed && !r.Append && !r.state.Copied {
		return fmt.Errorf("topic %s already has records of other clients; %s", r.As, adviceForOtherRecords)
	}
	return err
}

const adviceForOtherRecords = "pass --as to restore to another name, or --append to write after those records unless " +
	"the topic is compacted. If you do not need them, stop the producers and delete the topic"

func (r *topicRestore) restoreTopic() error {
	r.Report(Source{Type: "source", Point: r.point.Number, TimeMs: r.point.TimeMs, Topic: r.Topic,
		TopicID: r.topic.ID.String(), Partitions: len(r.sources), Records: r.stats.records})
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
		err = r.changeConfigs("after the copy", configs.revert)
	}
	if err != nil {
		if len(configs.revert) > 0 {
			r.Env.Advise("topic %s has temporary configs; a finished restore sets %s", r.As, formatConfigs(configs.revert))
		}
		return err
	}
	r.warn(configs.warnings...)
	r.warn(warning("new-offsets", "the offsets of the records change, so positions that are stored outside the restored "+
		"groups are not valid for topic %s", r.As))
	r.state.Copied, r.state.Revert = true, nil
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
		return fmt.Errorf("%w; %s", err, adviceForOtherRecords)
	case err != nil:
		return fmt.Errorf("%w\nthe restore is incomplete: to resume it, run the same command again, with --set if a config "+
			"has rejected a record", err)
	}
	return nil
}
