package clustercmd

import (
	"fmt"
	"slices"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/integrity/selfheal"
)

const statusPreview = "preview"

// lossResult is the JSON output of accept-loss.
type lossResult struct {
	Type      string `json:"type"`
	Status    string `json:"status"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    int32  `json:"leader"`
	*selfheal.LossReport
	Warnings []string `json:"warnings,omitempty"`
	Command  string   `json:"command,omitempty"` // applies a preview
	Error    string   `json:"error,omitempty"`
}

var outcomeEffects = map[selfheal.Outcome]string{
	selfheal.Abort:    "hides its earlier records from read_committed consumers",
	selfheal.Commit:   "delivers its earlier records",
	selfheal.Continue: "leaves the outcome to the producer's next marker",
}

func (o *lossOptions) print(out *output, r lossResult, err error) {
	if r.LossReport != nil {
		o.printReport(out, &r)
	}
	if err != nil {
		r.Error = err.Error()
		out.advise("%v", err)
	}
	out.object(r)
}

func (o *lossOptions) printReport(out *output, r *lossResult) {
	for _, lost := range r.Lost {
		o.printLost(out, r.Leader, lost)
	}
	for _, span := range r.Repairable {
		out.text("Offsets %d to %d are not lost: broker %d has an intact copy.", span.First, span.Last, span.Broker)
	}
	r.Warnings = o.warnings(r)
	for _, warning := range r.Warnings {
		out.advise("warning: %s", warning)
	}
	for _, path := range r.CutFiles {
		out.text("Broker %d keeps the corrupt bytes in %s.", r.Leader, path)
	}
	switch {
	case r.Status == statusComplete:
		out.text("Consumers and other replicas now continue automatically.")
	case r.Status != statusPreview:
	case len(r.Lost) > 0:
		r.Command = o.applyCommand(r.LossReport)
		out.text("Nothing was changed. To give up these offsets for good, run:\n  %s", r.Command)
	case len(r.Repairable) == 0:
		out.text("Broker %d, the leader of %v, knows of no lost offsets.", r.Leader, o.partition)
		if len(o.offsets) == 0 {
			out.text("If you suspect some, pass them with --offsets to have their segments read.")
		}
	}
}

func (o *lossOptions) printLost(out *output, leader int32, lost *selfheal.LostRange) {
	state := "are lost"
	if lost.Accepted {
		state = "were given up"
	}
	out.text("Offsets %d to %d of %v %s: up to %s.", lost.First, lost.Last, o.partition, state,
		count(int(lost.MaxRecords), "record"))
	out.text("  Time: between %s and %s, judging by the adjacent batches", timeOrUnknown(lost.PreviousTimestamp),
		timeOrUnknown(lost.NextTimestamp))
	out.text("  Broker %d (leader): %s", leader, lost.Cause)
	for _, r := range lost.Replicas {
		out.text("  Broker %d: %s", r.Broker, r.Response)
	}
	for _, t := range lost.Transactions {
		fact := "it may have ended in these offsets, and no later marker exists"
		switch {
		case t.Known && t.Outcome == selfheal.Abort:
			fact = "it was aborted in these offsets, and stays aborted"
		case t.Ended:
			fact = "it ended in these offsets with an unknown outcome"
		case t.NextMarker != "":
			fact = fmt.Sprintf("it may have ended in these offsets, or at a later %s marker", t.NextMarker)
		}
		out.text("  Transaction of producer %d from offset %d: %s", t.ProducerID, t.FirstOffset, fact)
		if !t.Known {
			out.text("    --transaction %v=%s %s", t.Key(), t.Outcome, outcomeEffects[t.Outcome])
		}
	}
}

func timeOrUnknown(ms int64) string {
	if ms < 0 {
		return "an unknown time"
	}
	return human.FormatTime(ms, time.UTC)
}

func (o *lossOptions) warnings(r *lossResult) (all []string) {
	add := func(format string, args ...any) {
		if text := fmt.Sprintf(format, args...); !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	for _, lost := range r.Lost {
		if r.Compacted {
			add("the topic is compacted, so keys can return to an earlier value, even deleted ones")
		}
		if kafka.IsInternalTopic(r.Topic) {
			add("the topic is internal, so groups or transactions can return to an earlier state")
		}
		for _, t := range lost.Transactions {
			if !t.Known && t.Outcome != selfheal.Abort && (t.Outcome == selfheal.Commit || t.NextMarker != selfheal.Abort) {
				add("with %v=%s, consumers get aborted records if that transaction was aborted in the lost offsets",
					t.Key(), t.Outcome)
			}
		}
		for _, replica := range lost.Replicas {
			switch {
			case !replica.Unavailable:
			case o.consent.IgnoreUnavailable:
				add("broker %d keeps any copy that it has, and then differs from the other replicas; move its directory of "+
					"%v away before you start it", replica.Broker, o.partition)
			case !o.apply:
				add("broker %d may have an intact copy; start it, or add --ignore-unavailable if its data is gone for good",
					replica.Broker)
			}
		}
	}
	return all
}

// applyCommand never adds --ignore-unavailable by itself.
func (o *lossOptions) applyCommand(report *selfheal.LossReport) string {
	command := o.suggest("cluster accept-loss", o.bootstrap).Flag("--topic", o.partition.Topic).
		Flag("--partition", o.partition.Partition).Flag("--offsets", selfheal.FormatSpans(report.Spans()))
	for _, lost := range report.Lost {
		for _, t := range lost.Transactions {
			if !t.Known {
				command = command.Flag("--transaction", fmt.Sprintf("%v=%s", t.Key(), t.Outcome))
			}
		}
	}
	if o.consent.IgnoreUnavailable {
		command = command.Add("--ignore-unavailable")
	}
	return fmt.Sprint(command.Add("--apply"))
}
