package logcmd

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"text/tabwriter"

	"tidemark/internal/offline/inspect"
	"tidemark/record"
)

// groupingOf returns the function that gives the value of --group-by for a record, or nil if the record lacks it.
func groupingOf(by string) (func(*inspect.DecodedRecord) []byte, error) {
	switch name, isHeader := strings.CutPrefix(by, "header:"); {
	case by == "key":
		return keyOf, nil
	case by == "producer":
		return producerOf, nil
	case isHeader && name != "":
		return func(r *inspect.DecodedRecord) []byte { return lastHeader(r, name) }, nil
	}
	return nil, fmt.Errorf("--group-by %s: must be key, producer or header:NAME", by)
}

func keyOf(r *inspect.DecodedRecord) []byte {
	if d := r.DecodedKey; d != nil && d.Error == "" {
		return d.JSON
	}
	return r.Key
}

func producerOf(r *inspect.DecodedRecord) []byte {
	if r.ProducerID == record.NoProducerID {
		return nil
	}
	return strconv.AppendInt(nil, r.ProducerID, 10)
}

// lastHeader takes the last of several headers with one name, like Kafka's Headers.lastHeader.
func lastHeader(r *inspect.DecodedRecord, name string) (value []byte) {
	for _, h := range r.Headers {
		if string(h.Key) == name {
			value = h.Value
		}
	}
	return value
}

// shareLine is the JSON object for one value of --group-by.
type shareLine struct {
	Type      string       `json:"type"` // "share"
	GroupBy   string       `json:"groupBy"`
	Value     inspect.Text `json:"value"`
	Truncated bool         `json:"truncated,omitempty"`
	Records   int64        `json:"records"`
	Bytes     int64        `json:"bytes"`
	Share     float64      `json:"share"` // of the records, from 0 to 1
	Estimated bool         `json:"estimated"`
	// MaxRecords is above Records if the counts are estimates.
	MaxRecords int64 `json:"maxRecords"`
}

// shareTotal is the last JSON object of --group-by.
type shareTotal struct {
	Type      string `json:"type"` // "total"
	Records   int64  `json:"records"`
	Bytes     int64  `json:"bytes"`
	Estimated bool   `json:"estimated"`
	// MaxUnlisted is the largest number of records of a value that was not counted.
	MaxUnlisted int64 `json:"maxUncountedRecords"`
}

func (s *selection) topShares(by string, valueOf func(*inspect.DecodedRecord) []byte, limit int) error {
	var shares inspect.Shares
	err := s.each("top", s.targets, func(p partitionScan) error {
		return inspect.Print(s.FS, p.target, p.config, p.wanted, p.registry,
			inspect.Output{Format: inspect.ShareFormat(valueOf), Add: shares.Add})
	})
	var lines []shareLine
	for _, x := range shares.Largest(limit) {
		lines = append(lines, shareLine{"share", by, x.Value, x.Truncated, x.Records, x.Bytes,
			float64(x.Records) / float64(shares.Records), x.Uncounted > 0, x.Records + x.Uncounted})
	}
	total := shareTotal{"total", shares.Records, shares.Bytes, shares.MaxUnlisted > 0, shares.MaxUnlisted}
	if total.Estimated {
		fmt.Fprintf(s.Env.Stderr, "note: there are too many values to count each, so the counts with ~ are estimates; "+
			"they may be up to %s too low, and a value with no more than that may be missing\n",
			numFmt.Count(total.MaxUnlisted, "record"))
	}
	if err == nil && total.Records == 0 {
		s.explainEmptyRange(s.targets)
	}
	return cmp.Or(s.printShares(by, lines, total), err)
}

const noValue = "(none)"

func (s *selection) printShares(by string, lines []shareLine, total shareTotal) error {
	if s.JSON {
		for _, l := range lines {
			if err := s.Emit(l); err != nil {
				return err
			}
		}
		return s.emitSummary(total)
	}
	w := tabwriter.NewWriter(s.Env.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "RECORDS\tBYTES\tSHARE\t%s\n", strings.ToUpper(strings.SplitN(by, ":", 2)[0]))
	for _, l := range lines {
		mark, value := "", columnText(l.Value)
		if l.Estimated {
			mark = "~"
		}
		switch {
		case l.Value == nil:
			value = noValue
		case value == noValue:
			value = strconv.Quote(value)
		case l.Truncated:
			value += "…"
		}
		fmt.Fprintf(w, "%s%d\t%[1]s%[3]d\t%[1]s%.1[4]f%%\t%[5]s\n", mark, l.Records, l.Bytes, 100*l.Share, value)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintf(s.Env.Stdout, "in total: %s with %s\n", numFmt.Count(total.Records, "record"),
		numFmt.Count(total.Bytes, "byte"))
	return err
}
