package logcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
)

const verifyHelp = `Verify answers the question "is this copy whole?". It checks every batch (framing, checksum,
offsets, decoded records), every index entry, the largest timestamps, aborted transactions,
producer snapshots and leader epochs. It also finds missing partitions, segments and records,
by comparing the logs with the checkpoints, the metadata log and the other files in each folder.

The last line is the answer:
  whole: 8 partitions, 5 300 records checked
  not whole: 7 partitions, 5 238 records checked; 1 partition missing; …

Verify only reads, and is safe while a broker is running. It ignores writes in progress, and
checks several times before it reports something as missing.

Each finding gives its severity, kind, file, position and offset. It says what is wrong, what
that breaks for users, and how to repair it. If a file has several findings of one kind, only
the first is shown, with a count.
  error    records are lost or hidden, answers are wrong, or a broker will not start
  warning  answers are right, but slow or at risk, or the next start changes something
  note     harmless

If a node has several log.dirs, you can check one alone. It is better to name them all, because
the metadata log in one of them describes the others too.

--json: objects of type "finding", then one of type "summary" with the field "whole".

Unreadable files are reported on standard error, and the rest is still checked.

Exit status: 0 no findings, 1 findings (with --fail-on: of at least that severity),
2 not everything could be checked. A timestamp in the future is not a flaw of the copy, so it
counts only if you give --fail-on.`

const verifyExample = `  tidemark log verify /var/lib/kafka
  tidemark log verify --fail-on error /backup/kafka
  tidemark log verify /disk1/kafka /disk2/kafka
  tidemark log verify /backup/orders-0
  tidemark log verify --json /var/lib/kafka | jq -r 'select(.severity == "error") | .file'
  tidemark log verify --jobs 2 --topic orders /var/lib/kafka`

func verifyCommand(o *options) *cobra.Command {
	var jobs int
	var failOn string
	c := &cobra.Command{
		Use: "verify DIR...", Short: "Is this copy whole? Find damaged and missing data",
		Long: verifyHelp, Example: verifyExample,
		RunE: func(c *cobra.Command, args []string) error {
			least := slices.Index(verify.Severities, verify.Severity(failOn))
			if least < 0 {
				return fmt.Errorf("--fail-on %s: must be error, warning or note", failOn)
			}
			return o.verify(c.Context(), args, jobs, func(f verify.Finding) bool {
				return slices.Index(verify.Severities, f.Severity) <= least &&
					(f.Kind != verify.FutureTime || c.Flags().Changed("fail-on"))
			})
		},
	}
	c.Flags().IntVar(&jobs, "jobs", 0, "segments to check in parallel (0: one per processor)")
	c.Flags().StringVar(&failOn, "fail-on", string(verify.Note),
		"the lowest `SEVERITY` that makes the exit status 1: error, warning or note")
	_ = c.RegisterFlagCompletionFunc("fail-on", cobra.FixedCompletions([]string{"error", "warning", "note"},
		cobra.ShellCompDirectiveNoFileComp))
	return c
}

// recheckDelay gives a running broker time to finish a change before verify checks again for missing data.
const recheckDelay = 400 * time.Millisecond

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(recheckDelay):
		return nil
	}
}

// verify exits with status 1 if fails returns true for a finding.
func (o *options) verify(ctx context.Context, args []string, jobs int, fails func(verify.Finding) bool) error {
	settings, err := o.settings()
	if err != nil {
		return err
	}
	dirs := target.LogDirs(o.fs, args)
	targets, err := o.targets(args)
	if err != nil && (len(dirs) == 0 || !errors.As(err, new(noPartitionError))) {
		return err
	}
	settings.Near(dirs)
	bar := o.startProgress("verify", targets)
	var failed error
	failing := false
	summary, verifyErr := verify.Run(ctx, o.fs, targets, verify.Options{
		Settings: settings, Jobs: jobs, Progress: bar.add, Unreadable: o.printFailure, LogDirs: dirs, Pause: pause,
		Wanted: o.wantedPartition, NowMs: o.env.Now().UnixMilli(),
		Report: func(f verify.Finding) {
			failing = failing || fails(f)
			if o.json && failed == nil {
				failed = o.emit(f)
			} else if !o.json {
				o.printFinding(f)
			}
		},
	})
	bar.end()
	switch {
	case verifyErr != nil:
		return verifyErr
	case failed != nil:
		return failed
	case err != nil && summary.Found() == 0 && o.filterText() != "":
		return err // the filters match no partition, not even a missing one
	case o.json:
		err = o.emit(summary)
	default:
		err = nil
		o.printVerdict(summary)
	}
	switch {
	case err != nil:
		return err
	case summary.Unreadable > 0:
		return &cli.Exit{Code: 2}
	case failing:
		return &cli.Exit{Code: 1}
	}
	return nil
}

// printVerdict prints the last line of verify, which says whether the data is whole.
func (o *options) printVerdict(s *verify.Summary) {
	verdict := "whole"
	switch {
	case s.Findings[verify.Error] > 0:
		verdict = "not whole"
	case s.Unreadable > 0:
		verdict = "not known to be whole"
	}
	parts := []string{verdict + ": " + phrase.Count(int64(s.Partitions), "partition") + ", " +
		phrase.Count(s.Records, "record") + " checked"}
	if s.MissingPartitions > 0 {
		parts = append(parts, phrase.Count(int64(s.MissingPartitions), "partition")+" missing")
	}
	if s.MissingRecords > 0 {
		parts = append(parts, "up to "+phrase.Count(s.MissingRecords, "record")+" missing")
	}
	if s.Found() > 0 {
		var found []string
		for _, severity := range verify.Severities {
			if n := s.Findings[severity]; n > 0 {
				found = append(found, phrase.Count(n, string(severity)))
			}
		}
		parts = append(parts, strings.Join(found, ", "))
	}
	if s.Unreadable > 0 {
		parts = append(parts, phrase.Count(int64(s.Unreadable), "file or folder", "files or folders")+" could not be read")
	}
	if s.MetadataElsewhere {
		parts = append(parts, "the metadata log is not here: add the other log.dirs for a full check")
	}
	if s.ZooKeeperMode {
		parts = append(parts, "from ZooKeeper mode, so there is no metadata log to check")
	}
	if s.InUse {
		parts = append(parts, "a broker is using this directory")
	}
	fmt.Fprintln(o.env.Stdout, strings.Join(parts, "; "))
}
