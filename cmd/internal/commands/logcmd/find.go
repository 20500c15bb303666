package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

const findHelp = `Find looks up a record by timestamp or offset, as a broker does for a client.

With --time, it finds the first record (lowest offset) in each partition whose timestamp is at
or after that time, like ListOffsets and offsetsForTimes. The parsed time is printed on
standard error. These formats are accepted:

  14:00, today, "yesterday 14:00", "2026-11-30 12:00"    in --zone
  monday, "monday 14:00", "last monday"                  the most recent one; "last" is never today
  2026-11-30T12:00:00Z, "2026-11-30 12:00 +0100", "14:00 UTC", the output of date
  "30.11.2026 12:00", "30/Nov/2026:12:00:00 +0100", and other unambiguous dates
  now, "2h ago", -2h, now-2h, PT2H
  1796040000000 or 1796040000 (since 1970; the size shows the unit), ms:1796040000
  earliest, latest    the first and the last record
  max                 the first record with the largest timestamp; if that was deleted,
                      find says so and searches the remaining records

The result can be a transaction marker, which has the broker's time. If much older records
follow it, a warning gives the offset of the first record at or after the time.

With --nearest, it finds the record with the smallest timestamp at or after --time instead.
The result differs if timestamps are out of order. This may read the rest of the log.

With --offset, it finds the record at that offset, or the next one if compaction removed it.

With --explain, it shows each step: the segments and their largest timestamps, the time index
entry (all records with a later timestamp come after its offset), the offset index entry (the
position where the scan starts), and how much was scanned. If a short scan does not reach the
record, the time index has a gap there, and the segment's timestamp summary selects the blocks
to read. Without a summary, the scan continues, as it always does in Kafka. For remote
segments, it also counts the requests to object storage and the bytes downloaded. In a
running cluster, the brokers take these steps, so it shows only the requests and bytes fetched.

` + metadataHelp + `

With --json, it prints one object of type "found" or "none" per partition.`

const findExample = `  tidemark log find --time 2026-11-30T12:00:00Z --explain /var/lib/kafka/orders-0
  tidemark log find --time "2h ago" --topic 'orders*' /var/lib/kafka
  tidemark log find --time "2026-11-30 08:00" --zone Europe/Berlin /backup/orders-0
  tidemark log find --time 2026-03-01T09:00:00Z --topic orders s3://my-bucket/cluster-1
  tidemark log find --time "yesterday 14:00" --topic orders --bootstrap-server kafka1:9092
  tidemark log find --offset 4711 --json /var/lib/kafka/orders-0`

func findCommand(o *options) *cobra.Command {
	var at, offset string
	var explain, nearest bool
	c := &cobra.Command{
		Use: "find --time T | --offset N DIR...", Short: "Find a record by timestamp or offset, and explain the lookup",
		Long: findHelp, Example: findExample,
		RunE: func(_ *cobra.Command, args []string) error {
			zone, err := o.Location()
			if err != nil {
				return err
			}
			q, err := o.query(at, offset, zone)
			if err != nil {
				return err
			}
			q.Nearest = nearest
			if nearest && (q.Time == nil || explain) {
				return errors.New("--nearest needs a point in time in --time, and does not work with --explain")
			}
			return o.find(args, q, explain)
		},
	}
	c.Flags().StringVar(&at, "time", "", "the first record at this time or later")
	c.Flags().StringVar(&offset, "offset", "", "the record at this offset")
	c.Flags().BoolVar(&nearest, "nearest", false, "order by timestamp, not by offset")
	cmdflags.NoFiles(c, "time", "offset")
	c.Flags().BoolVar(&explain, "explain", false, "show each step of the lookup")
	o.addClusterFlags(c)
	return c
}

func (o *options) query(at, offset string, zone *time.Location) (q inspect.Query, err error) {
	switch word := strings.ToLower(at + offset); {
	case (at == "") == (offset == ""):
		return q, errors.New("pass either --time or --offset")
	case word == inspect.Earliest, word == inspect.Latest:
		q.Edge = word
	case at == "-2": // as in ListOffsets
		q.Edge = inspect.Earliest
	case at == "-1":
		q.Edge = inspect.Latest
	case offset != "":
		n, err := strconv.ParseInt(offset, 10, 64)
		if err != nil || n < 0 {
			return q, fmt.Errorf("--offset %s: must be a number, 0 or more", offset)
		}
		q.Offset = &n
	case word == "max", word == "max-timestamp", at == "-3":
		q.Max = true
	default:
		ms, err := o.ParseTime(at, zone)
		if err != nil {
			return q, fmt.Errorf("--time: %w", err)
		}
		q.Time = &ms
	}
	return q, nil
}

func (o *options) find(args []string, q inspect.Query, explain bool) error {
	in, err := o.openRecords(args)
	if err != nil {
		return err
	}
	if q.Offset != nil {
		if err := o.checkOffset(in, "--offset", *q.Offset, "pass --time"); err != nil {
			return err
		}
		o.needOffsets(q.Offset, new(*q.Offset+1))
	}
	o.noteDeletedStart(in, inspect.Range{FromTime: q.Time})
	if o.readsCluster() {
		return o.findInCluster(in, q, explain)
	}
	return o.printLookups(in, q, func(t target.Target) (*inspect.FindResult, error) {
		cfg, _ := in.settings.Topic(t)
		cost := o.tiers.measure(t)
		f, err := inspect.Find(o.FS, t, cfg, q, explain)
		if err = cmp.Or(err, o.tiers.takeFailure()); err == nil && f.Explain != nil {
			f.Explain.Store = cost()
		}
		return f, err
	})
}

// printLookups prints the result of each partition, and then the earliest match.
func (o *options) printLookups(in input, q inspect.Query, find func(target.Target) (*inspect.FindResult, error)) error {
	var first *inspect.FindResult
	// The newest records of a partition cannot change a lookup that has found the first record at an offset or time.
	newest := o.omitted.take(target.NotUploaded)
	findsFirst := !q.Nearest && !q.Max && q.Edge != inspect.Latest
	err := o.eachPartition(in.targets, func(t target.Target) error {
		f, err := find(t)
		if err != nil {
			return err
		}
		if !findsFirst || f.Record == nil {
			o.omit(newest[t.Dir]...)
		}
		if !q.Nearest {
			o.warnOfFuture(f)
		}
		if f.Marker != nil {
			fmt.Fprintf(o.Env.Stderr, "warning: %s-%d: %v\n", f.Topic, f.Partition, f.Marker)
		}
		if f.Corruption != "" {
			o.omit(t.OmitCorrupt())
		}
		if o.JSON {
			return o.emitFor(t, f)
		}
		o.printFound(f, in.zone)
		if f.Explain != nil {
			o.printExplanation(f, in.zone, in.settings.OnlyTidemarkServes(t))
		}
		if f.Record != nil && !t.IsMetadata() && (first == nil || f.Record.Timestamp < first.Record.Timestamp) {
			first = f
		}
		return nil
	})
	if first != nil && q.Time != nil && len(in.targets) > 1 {
		caveat := ""
		if err != nil || len(o.printOmitted()) > 0 {
			caveat = " (only among the records that were searched)"
		}
		fmt.Fprintf(o.Env.Stderr, "earliest match: %s-%d offset %d at %s%s\n", first.Topic, first.Partition,
			first.Record.Offset, human.FormatTime(first.Record.Timestamp, in.zone), caveat)
	}
	return err
}

// warnOfFuture warns if a lookup of a past time finds a record with a future timestamp. Kafka returns the same result,
// but such a record matches every earlier time, and so hides the records after it.
func (o *options) warnOfFuture(f *inspect.FindResult) {
	now := o.Env.Now().UnixMilli()
	if f.Query.Time == nil || *f.Query.Time > now || f.Record == nil || !human.InFuture(f.Record.Timestamp, now) {
		return
	}
	fmt.Fprintf(o.Env.Stderr, "warning: %s-%d: offset %d has a timestamp in the future, which hides later records from "+
		"timestamp lookups; check the producer's clock, and add --nearest to look past it\n",
		f.Topic, f.Partition, f.Record.Offset)
}

func (o *options) printFound(f *inspect.FindResult, zone *time.Location) {
	w := o.Env.Stdout
	fmt.Fprintf(w, "%s-%d  ", f.Topic, f.Partition)
	switch {
	case f.Record != nil:
		r := f.Record
		fmt.Fprintf(w, "offset %d  %s (%d)  key %s  value %s", r.Offset, human.FormatTime(r.Timestamp, zone),
			r.Timestamp,
			preview(r.Key), preview(r.Value))
		if r.Control != "" {
			fmt.Fprintf(w, "  control %s", r.Control)
		}
		if q := f.Query.Offset; q != nil && r.Offset != *q {
			fmt.Fprintf(w, "  (offset %d has no record; this is the next one)", *q)
		}
		if f.Query.Edge == inspect.Latest {
			fmt.Fprintf(w, "  (the end offset is %d)", f.End)
		}
		fmt.Fprintln(w)
	case f.Start == f.End:
		fmt.Fprintf(w, "none  (the log is empty at offset %d)\n", f.End)
	case f.Largest >= 0:
		fmt.Fprintf(w, "none  (the log holds offsets %d to %d; its largest timestamp is %s)\n", f.Start, f.End-1,
			human.FormatTime(f.Largest, zone))
	default:
		fmt.Fprintf(w, "none  (the log holds offsets %d to %d)\n", f.Start, f.End-1)
	}
	if d := f.Deleted; d != nil {
		fmt.Fprintf(w, "  the record with the largest timestamp was deleted: offset %d at %s is below the log start "+
			"offset %d\n", d.Offset, human.FormatTime(d.Timestamp, zone), f.Start)
	}
	if f.Corruption != "" {
		fmt.Fprintln(w, "  corruption:", f.Corruption)
	}
}

// previewBytes limits how much of a key or value find prints.
const previewBytes = 60

func preview(b inspect.Text) string {
	if b == nil {
		return "null"
	}
	rest := ""
	if len(b) > previewBytes {
		rest = fmt.Sprintf("… (%d bytes)", len(b))
		b = b[:previewBytes]
		for len(b) > 0 && !utf8.Valid(b) && previewBytes-len(b) < utf8.UTFMax {
			b = b[:len(b)-1]
		}
	}
	if !utf8.Valid(b) {
		return fmt.Sprintf("0x%x%s", []byte(b), rest)
	}
	return strconv.Quote(string(b)) + rest
}
