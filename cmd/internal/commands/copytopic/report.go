package copytopic

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
)

const progressInterval = 10 * time.Second

// result is the output of --json for one partition. The offsets are those of the source.
type result struct {
	Type           string `json:"type"` // "copy"
	Topic          string `json:"topic"`
	Partition      int32  `json:"partition"`
	Records        int64  `json:"records"`
	Unacknowledged int64  `json:"unacknowledgedRecords"`
	StartOffset    int64  `json:"startOffset"`
	NextOffset     int64  `json:"nextOffset"`
	EndOffset      int64  `json:"endOffset"`
	Skipped        int64  `json:"skippedOffsets"`
	Unconfirmed    int64  `json:"unconfirmedOffsets,omitempty"` // from NextOffset on
}

func (c *copier) reportProgress(p *partition) error {
	c.progressMu.Lock()
	defer c.progressMu.Unlock()
	if now := c.env.Now(); now.Sub(c.lastProgress) >= progressInterval {
		c.lastProgress = now
		c.env.Advise("%s-%d: at source offset %d of %d", c.as, p.id, p.Next, p.end)
	}
	return nil
}

// report prints the progress of a partition. Without --json, standard output lists only the finished partitions.
func (c *copier) report(p *partition) {
	r := result{Type: "copy", Topic: c.as, Partition: p.id, Records: p.Records, StartOffset: p.Start, NextOffset: p.Next,
		EndOffset: max(c.source.offsets[p.id].end, p.end), Skipped: p.skipped.end - p.skipped.start}
	name := fmt.Sprintf("%s-%d", c.as, p.id)
	if p.unconfirmed {
		r.Unconfirmed = p.end - p.Next
		c.env.Advise("warning: %s: source %v are unconfirmed: the broker returned no records for %s (--timeout); either "+
			"the log ends in an offset gap, or the broker cannot read them", name, p.remaining(), c.timeout)
	} else if !p.remaining().empty() {
		c.env.Advise("%s: incomplete: records copied: %d; source %v remain", name, p.Records, p.remaining())
	}
	if p.Sent != nil {
		r.Unacknowledged = p.Sent.records()
		c.env.Advise("%s: source %v were sent, but not acknowledged", name, offsetRange{p.Next, p.Sent.end()})
	}
	if c.json {
		_ = json.NewEncoder(c.env.Stdout).Encode(r) // a closed output is no reason to stop the copy
	} else if p.remaining().empty() || p.unconfirmed {
		fmt.Fprintf(c.env.Stdout, "%s: records copied: %d\n", name, p.Records)
	}
	if p.Start > 0 {
		c.env.Advise("%s: the source has no records before offset %d", name, p.Start)
	}
	if !p.skipped.empty() {
		c.env.Advise("%s: source %v are skipped because of --start-offsets", name, p.skipped)
	}
	if unstable := (offsetRange{p.end, r.EndOffset}); !unstable.empty() {
		c.env.Advise("%s: source %v are skipped because a transaction is open", name, unstable)
	}
}

// mayHaveWritten reports whether this run, or an earlier one that it resumes, may have written records.
func (c *copier) mayHaveWritten() bool {
	return slices.ContainsFunc(c.partitions, func(p *partition) bool { return p.Records > 0 || p.Sent != nil })
}

// advise prints what to do after the copy of a partition has failed.
func (c *copier) advise(failed *partition, err error) {
	switch {
	case rejectsRecords(err):
		c.env.Advise("check %s of topic %s, or skip the record with --start-offsets %d=%d", rejectingConfigs(err), c.as,
			failed.id, failed.Next+1)
	case errors.Is(err, kerr.CorruptMessage):
		c.env.Advise("tidemark log verify shows the corrupt offsets of the source, and --start-offsets skips them")
	case errors.Is(err, clusterlog.ErrNoRecords) && failed.Sent == nil: // a batch that was sent shows that records remain
		c.env.Advise("check the source with tidemark log verify; only if %s-%d has no records from that offset on, skip "+
			"the offset gap with --start-offsets %d=%d", c.topic, failed.id, failed.id, failed.end)
	case denied(err):
		c.env.Advise("the copy needs Read on topic %s at %s, and Write on topic %s at %s", c.topic, c.from, c.as, c.to)
	}
	c.adviseResuming(err)
}

// acceptGaps reports whether a copy succeeds although it has unconfirmed offsets, and prints what to do about them.
func (c *copier) acceptGaps(first *partition) bool {
	accepted := false
	switch i := slices.IndexFunc(c.partitions, func(p *partition) bool { return p.sizeErr != nil }); {
	case i >= 0:
		c.env.Advise("the copy may be incomplete: %v", c.partitions[i].sizeErr)
	case c.logs[first.id].IsCompacted():
		accepted = true
		c.env.Advise("topic %s is compacted, so the unconfirmed offsets are probably an offset gap", c.topic)
	default:
		c.env.Advise("the copy may be incomplete: topic %s is not compacted, or this user cannot read its configs", c.topic)
		c.env.Advise("the local log is empty, or this user lacks Describe on the cluster at %s to get its size", c.from)
	}
	c.adviseResuming(nil)
	if !c.store.disabled {
		var ends []string
		for _, p := range c.partitions {
			if p.unconfirmed {
				ends = append(ends, fmt.Sprintf("%d=%d", p.id, p.end))
			}
		}
		c.env.Advise("if tidemark log verify confirms the gap, finish the copy with --start-offsets %s",
			strings.Join(ends, ","))
	}
	return accepted
}

func (c *copier) adviseResuming(err error) {
	withoutID := func(p *partition) bool { return p.Producer != nil && !p.Producer.idempotent() }
	switch {
	case !c.mayHaveWritten():
		c.env.Advise("nothing was written to topic %s", c.as)
	case errors.Is(err, cli.ErrRecreated), errors.Is(err, errMisplaced):
	case errors.Is(err, errLost):
		c.env.Advise("pass --as to copy to another topic")
	case !c.store.disabled && slices.ContainsFunc(c.partitions, withoutID):
		c.env.Advise("to resume, run the same command again")
	case !c.store.disabled:
		c.env.Advise("to resume without duplicates, run the same command again")
	default:
		var starts []string
		for _, p := range c.partitions {
			starts = append(starts, fmt.Sprintf("%d=%d", p.id, p.Next))
		}
		if slices.ContainsFunc(c.partitions, func(p *partition) bool { return p.Sent != nil }) {
			c.env.Advise("resuming may duplicate the records that were not acknowledged")
		}
		c.env.Advise("to resume, run the command again with --append --start-offsets %s", strings.Join(starts, ","))
	}
}
