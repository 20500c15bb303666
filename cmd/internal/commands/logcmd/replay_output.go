package logcmd

import (
	"errors"
	"fmt"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
)

// replaySourceResult counts the selected records of a partition.
type replaySourceResult struct {
	Type        string `json:"type"` // "source"
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Records     int64  `json:"records"`
	StartOffset int64  `json:"startOffset"`
	EndOffset   int64  `json:"endOffset"`
}

// replayResult describes the whole replay.
type replayResult struct {
	Type         string            `json:"type"` // "replay"
	Topic        string            `json:"topic"`
	Partitions   int               `json:"partitions"`
	NewTopic     bool              `json:"newTopic"`
	Configs      map[string]string `json:"configs,omitempty"`
	ByKey        bool              `json:"byKey"`
	FromMs       *int64            `json:"fromMs,omitempty"`
	ToMs         *int64            `json:"toMs,omitempty"`
	Records      int64             `json:"records"`
	Earlier      int64             `json:"writtenEarlier"`
	Written      int64             `json:"written"`
	Applied      bool              `json:"applied"`
	Complete     bool              `json:"complete"`
	NewerOffsets int64             `json:"newerOffsets,omitempty"`
}

func (r *replayRun) printSources(s *selection, status copytopic.ReplayStatus) {
	for _, source := range status.Sources {
		if r.JSON {
			_ = r.Emit(replaySourceResult{"source", source.Topic, source.Partition, source.Records, source.Start, source.End})
		} else if source.Records > 0 {
			fmt.Fprintf(r.Env.Stdout, "%s: %s selected, from offset %d to %d\n", printable.Line(source.Name().String()),
				numFmt.Count(source.Records, "record"), source.Start, source.End-1)
		}
	}
	if status.Selected == 0 && status.Generation == 0 {
		s.explainEmptyRange(s.targets)
	}
}

func (r *replayRun) emitResult(s copytopic.ReplayStatus, applied, failed bool) {
	result := replayResult{Type: "replay", Topic: r.flags.as, Partitions: s.Partitions,
		NewTopic: s.NewTopic && (s.Selected > 0 || r.flags.CatchUp), Configs: map[string]string{}, ByKey: len(s.ByKey) > 0,
		FromMs: s.FromMs, ToMs: s.ToMs, Records: s.Selected, Earlier: s.Earlier, Written: s.Written, Applied: applied,
		Complete:     !failed && s.Earlier+s.Written == s.Selected && len(r.printOmitted()) == 0,
		NewerOffsets: r.newerOffsets(s)}
	s.NewConfigs.ApplyTo(result.Configs)
	_ = r.emitSummary(result) // r.Stdout records write errors
}

func (r *replayRun) printRefusedAsPartial(s copytopic.ReplayStatus) {
	if r.JSON {
		r.emitResult(s, false, true)
	}
	advice := fmt.Sprintf("to replay the %s anyway, pass --fail-if-partial=false",
		numFmt.Count(s.Selected-s.Earlier-s.Lost, "remaining record"))
	switch {
	case r.live.incomplete && s.Resumed: // another selection would be another replay, and repeat the written records
		advice = "try again when the cluster can serve it"
	case r.live.incomplete:
		advice = "try again when the cluster can serve it, or leave out that part with --partition, --from or --to"
	case s.HeldBack && s.Partial == "":
		advice = "--catch-up continues it"
	case s.Earlier+s.Lost == s.Selected && s.Resumed:
		advice = fmt.Sprintf("earlier runs have written %s; %s writes all that the source has now, including those",
			numFmt.Count(s.Earlier, "record"), r.againFlag())
	case s.Selected == 0:
		advice = "the part that can be read has no selected records"
	case !s.Resumed:
		advice = fmt.Sprintf("to replay its %s anyway, pass --fail-if-partial=false", numFmt.Count(s.Selected, "record"))
	}
	r.Env.Advise("the selection is partial, so this run writes nothing; %s", advice)
}

func (r *replayRun) printResult(s copytopic.ReplayStatus, failure error) {
	if failure != nil && s.Earlier+s.Written > 0 && !errors.Is(failure, copytopic.ErrOtherRun) &&
		!errors.Is(failure, copytopic.ErrNotExactlyOnce) {
		r.Env.Advise("the replay is incomplete, with at least %s of %s written; to resume it without duplicates, run "+
			"the same command again", numFmt.Number(s.Earlier+s.Written), numFmt.Count(s.Selected, "record"))
	}
	if r.JSON {
		r.emitResult(s, r.flags.Writes, failure != nil)
	} else if failure == nil {
		r.printResultText(s)
	}
	r.printOmitted()
	switch n := r.newerOffsets(s); {
	case failure != nil:
	case n > 0:
		r.Env.Advise("the source has %s that this replay does not include; to write only the selected records among "+
			"them, add --catch-up", numFmt.Count(n, "newer offset"))
	case s.HeldBack && !s.Resumed:
		r.Env.Advise("to write the records that were held back, run the command with --catch-up when the transaction " +
			"has ended")
	}
}

func (r *replayRun) printResultText(s copytopic.ReplayStatus) {
	w, topic := r.Env.Stdout, r.flags.as
	remaining := s.Selected - s.Earlier - s.Lost
	switch {
	case s.Generation > 0 && s.Earlier == s.Selected:
		fmt.Fprintf(w, "nothing to do: the source has no selected records that topic %s has not received\n", topic)
		return
	case s.Selected == 0 && r.flags.CatchUp: // the run still creates the topic, and saves its times
	case s.Selected == 0:
		fmt.Fprintln(w, "no records are selected, so there is nothing to replay")
		return
	case remaining == 0 && s.Lost > 0:
		fmt.Fprintf(w, "nothing more can be written: topic %s has %s of the selection\n", topic,
			numFmt.Count(s.Earlier, "record"))
		return
	case remaining == 0 && r.newerOffsets(s) > 0: // --again would be the wrong advice
		fmt.Fprintf(w, "nothing to do: earlier runs have written %s to topic %s\n", numFmt.Count(s.Earlier, "record"), topic)
		return
	case remaining == 0:
		fmt.Fprintf(w, "nothing to do: earlier runs have written %s to topic %s; to write them again, pass %s\n",
			numFmt.Count(s.Earlier, "record"), topic, r.againFlag())
		return
	}
	create, write := "would create", "would write"
	if r.flags.Writes {
		create, write = "created", "wrote"
	}
	if s.NewTopic {
		configs := "the cluster's default configs"
		if len(s.NewConfigs) > 0 {
			configs = s.NewConfigs.String()
		}
		fmt.Fprintf(w, "%s topic %s with %s and %s\n", create, topic, numFmt.Count(int64(s.Partitions), "partition"), configs)
	}
	if len(s.ByKey) > 0 {
		fmt.Fprintf(w, "the records of %s are partitioned by key, because topic %s has %s\n", human.List(s.ByKey), topic,
			numFmt.Count(int64(s.Partitions), "partition"))
	}
	fmt.Fprintf(w, "%s %s to topic %s at %s", write, numFmt.Count(remaining, "record"), topic,
		r.flags.Settings["bootstrap.servers"])
	if s.Earlier > 0 {
		fmt.Fprintf(w, ", after the %s of earlier runs", numFmt.Number(s.Earlier))
	}
	if !r.flags.Writes {
		fmt.Fprint(w, "; to do that, add --apply")
	}
	fmt.Fprintln(w)
}
