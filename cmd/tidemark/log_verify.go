package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/inspect"
)

const logVerifyHelp = `Verify answers the question "is this copy whole?". It checks everything that is there: every
batch (frame, checksum, offsets, records decoded by their codec), every index entry against
the log, the largest timestamps, aborted transactions, producer snapshots and leader epochs.
And it looks for what is not there: partitions, segments and records that the checkpoints,
the metadata log or the small files beside the segments show.

The last line is the answer:
  whole: 8 partitions, 5 300 records checked
  not whole: 7 partitions, 5 238 records checked; 1 partition missing; …

It reads only, and is safe on the directory of a running broker: what is under way there is
no finding, and what seems to be missing is looked for several times.

Each finding says its severity, kind, file, position and offset, what is wrong, what it
breaks for users, and what "tidemark log repair" or you can do. Of the same kind only the
first in a file is shown, with a count.
  error    records are lost or hidden, answers are wrong, or a broker will not start
  warning  answers are right, but slow or at risk, or the next start changes something
  note     harmless

Of a node with several log.dirs one can be checked alone, or all together, which is better:
the metadata log in one of them describes all.

--json: objects of type "finding", and at the end one of type "summary" with "whole".

What cannot be read is told on the error output, and the rest is checked.

Exit status: 0 nothing found, 1 something found (with --fail-on: of that severity at least),
2 could not look at all of it.`

const logVerifyExample = `  tidemark log verify /var/lib/kafka
  tidemark log verify --fail-on error /backup/kafka
  tidemark log verify /disk1/kafka /disk2/kafka
  tidemark log verify /backup/orders-0
  tidemark log verify --json /var/lib/kafka | jq -r 'select(.severity == "error") | .file'
  tidemark log verify --jobs 2 --topic orders /var/lib/kafka`

// severities are those of findings, the worst first.
var severities = []inspect.Severity{inspect.Error, inspect.Warning, inspect.Note}

func logVerifyCommand(o *logOptions) *cobra.Command {
	var jobs int
	var failOn string
	c := &cobra.Command{
		Use: "verify DIR...", Short: "Is this copy whole? Check all that is there, and look for what is missing",
		Long: logVerifyHelp, Example: logVerifyExample,
		RunE: func(c *cobra.Command, args []string) error {
			least := slices.Index(severities, inspect.Severity(failOn))
			if least < 0 {
				return fmt.Errorf("--fail-on %s: want error, warning or note", failOn)
			}
			return o.verify(c.Context(), args, jobs, severities[:least+1])
		},
	}
	c.Flags().IntVar(&jobs, "jobs", 0, "segments checked side by side (0: one for each processor)")
	c.Flags().StringVar(&failOn, "fail-on", string(inspect.Note),
		"the least `SEVERITY` that makes the exit status 1: error, warning or note")
	_ = c.RegisterFlagCompletionFunc("fail-on", cobra.FixedCompletions([]string{"error", "warning", "note"},
		cobra.ShellCompDirectiveNoFileComp))
	return c
}

// betweenLooks is how long verify waits before it looks again for what is missing in a directory in use.
const betweenLooks = 400 * time.Millisecond

func pause(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(betweenLooks):
		return nil
	}
}

// verify checks what the arguments mean. Findings of the severities in fails make the exit status 1.
func (o *logOptions) verify(ctx context.Context, args []string, jobs int, fails []inspect.Severity) error {
	settings, err := o.settings()
	if err != nil {
		return err
	}
	dirs := inspect.LogDirs(o.fs, args)
	targets, err := o.targets(args)
	if err != nil && (len(dirs) == 0 || !errors.As(err, new(noPartitionError))) {
		return err
	}
	settings.Near(dirs)
	bar := o.startProgress("verify", targets)
	var failed error
	summary, verifyErr := inspect.Verify(ctx, o.fs, targets, inspect.VerifyOptions{
		Settings: settings, Jobs: jobs, Progress: bar.add, Unreadable: o.tellFailed, LogDirs: dirs, Pause: pause,
		Wanted: o.wantedPartition,
		Report: func(f inspect.Finding) {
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
		return err // the filters leave nothing over, neither there nor missing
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
	case slices.ContainsFunc(fails, func(s inspect.Severity) bool { return summary.Findings[s] > 0 }):
		return &cli.Exit{Code: 1}
	}
	return nil
}
