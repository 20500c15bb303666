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
	"tidemark/internal/base/await"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/offline/verifybucket"
)

const verifyHelp = `Verify checks every batch (framing, checksum, offsets, decoded records), every index entry,
the largest timestamps, aborted transactions, producer snapshots and leader epochs. It also
finds missing partitions, segments and records, by comparing the logs with the checkpoints,
the metadata log and the other files in each partition directory.

The last line starts with the result:

  OK          the exit status is 0
  WARNING     there are no errors, but warnings or notes cause exit status 1 (see --fail-on)
  FAILED      there is at least one error
  INCOMPLETE  no errors were found, but some files could not be read, or data was omitted,
              such as the remote segments of a tiered topic without --config

Verify is read-only and safe to use while a broker is running. It ignores writes in progress,
and checks several times before it reports something as missing.

Each finding has a severity, kind, file, position and offset. It describes the problem, its
impact and how to repair it. If a file has several findings of one kind, only the first is
shown, with a count. The severities are:

  error    records are lost or hidden, results are wrong, or a broker will not start
  warning  results are correct but slow or at risk, or the next startup will change something
  note     harmless

If a node has several log.dirs, you can check one at a time. It is better to specify them all,
because the metadata log in one of them also describes the others.

` + bucketHelp + `

Verify then also finds offset gaps, missing objects, wrong sizes, invalid manifests and
unfinished uploads. Given the remote log metadata, it also finds objects without a metadata
record, and lost records. It lists the objects and reads the manifests; with --deep, it also
downloads and checks every segment. An object storage failure is not a finding, and causes
exit status 2.

With --json, it prints objects of type "finding", and then one of type "summary" whose field
"whole" reports whether the data is intact.

Unreadable files are reported on standard error, and the rest is still checked.

Exit status: 0 no findings, 1 findings (with --fail-on: of at least that severity) or omitted
data, 2 something could not be read. Timestamps in the future and uploads that may still be in
progress affect the exit status only if you pass --fail-on.`

const verifyExample = `  tidemark log verify /var/lib/kafka
  tidemark log verify --fail-on error /backup/kafka
  tidemark log verify /disk1/kafka /disk2/kafka
  tidemark log verify /backup/orders-0
  tidemark log verify --json /var/lib/kafka | jq -r 'select(.severity == "error") | .file'
  tidemark log verify --jobs 2 --topic orders /var/lib/kafka
  tidemark log verify --deep s3://my-bucket/kafka
  tidemark log verify --config server.properties --bootstrap-server kafka1:9092`

func verifyCommand(o *options) *cobra.Command {
	var remote bucketFlags
	var failOn string
	c := &cobra.Command{
		Use: "verify DIR...", Short: "Check logs and indexes for corruption and missing data",
		Long: verifyHelp, Example: verifyExample,
		RunE: func(c *cobra.Command, args []string) error {
			o.KeepCacheCold()
			least := slices.Index(verify.Severities, verify.Severity(failOn))
			if least < 0 {
				return fmt.Errorf("--fail-on %s: must be error, warning or note", failOn)
			}
			return o.verify(c.Context(), args, remote, func(f verify.Finding) bool {
				severeEnough := slices.Index(verify.Severities, f.Severity) <= least
				ignoredByDefault := f.Kind == verify.FutureTime || f.Kind == verifybucket.UploadRunning
				return severeEnough && (!ignoredByDefault || c.Flags().Changed("fail-on"))
			})
		},
	}
	remote.addTo(c)
	c.Flags().IntVar(&remote.Jobs, "jobs", 0, "segments to check in parallel (0: one per processor)")
	c.Flags().StringVar(&failOn, "fail-on", string(verify.Note),
		"the lowest `SEVERITY` that makes the exit status 1: error, warning or note")
	_ = c.RegisterFlagCompletionFunc("fail-on", cobra.FixedCompletions([]string{"error", "warning", "note"},
		cobra.ShellCompDirectiveNoFileComp))
	return c
}

// recheckDelay gives a running broker time to finish a change before verify checks again for missing data.
const recheckDelay = 400 * time.Millisecond

func pause(ctx context.Context) error {
	await.Sleep(ctx, recheckDelay)
	return ctx.Err()
}

// verdict combines the summaries of the log directories and the bucket.
type verdict struct {
	*verify.Summary
	Remote *verifybucket.Summary `json:"remote,omitempty"`

	local bool // directories were checked
}

// verify runs the checks. The exit status is 1 if any finding satisfies the given predicate.
func (o *options) verify(ctx context.Context, args []string, remote bucketFlags, fails func(verify.Finding) bool,
) error {
	dirs, err := o.findBucket(ctx, args, &remote)
	if err != nil {
		return err
	}
	failing := false
	report := func(f verify.Finding) {
		failing = failing || fails(f)
		if o.JSON {
			_ = o.Emit(f) // o.Stdout records write errors
		} else {
			o.printFinding(f)
		}
	}
	v := verdict{Summary: &verify.Summary{Type: "summary", Findings: map[verify.Severity]int64{}, Intact: true}}
	if v.local = len(dirs) > 0; v.local {
		if v.Summary, err = o.verifyDirs(ctx, dirs, remote, report); err != nil {
			return err
		}
	}
	if remote.Store != nil {
		add := func(r *verifybucket.Result) error { return v.add(r, report) }
		if err := o.checkBucket(ctx, dirs, remote, false, add); err != nil {
			return err
		}
	}
	if o.JSON {
		err = o.emitSummary(v)
	} else {
		o.printVerdict(v, failing)
	}
	switch {
	case err != nil:
		return err
	case v.Unreadable > 0:
		return &cli.Exit{Code: 2}
	case failing:
		return &cli.Exit{Code: 1}
	}
	return nil
}

// add reports and counts the findings of a bucket.
func (v *verdict) add(r *verifybucket.Result, report func(verify.Finding)) error {
	for _, f := range r.Findings {
		report(f.Finding)
		v.Findings[f.Severity]++
	}
	v.Remote = &r.Summary
	v.Intact = v.Intact && v.Findings[verify.Error] == 0
	v.MissingRecords += r.Summary.MissingRecords
	return nil
}

func (o *options) verifyDirs(ctx context.Context, args []string, remote bucketFlags, report func(verify.Finding),
) (*verify.Summary, error) {
	settings, err := o.config.Settings(o.Env, o.FS)
	if err != nil {
		return nil, err
	}
	dirs := target.LogDirs(o.FS, args)
	targets, unmatched := o.localTargets(args, settings)
	if unmatched != nil && (len(dirs) == 0 || !errors.As(unmatched, new(noPartitionError))) {
		return nil, unmatched
	}
	settings.AddSearchDirs(dirs)
	if remote.Store == nil {
		_, unchecked := o.findTiered(targets, settings)
		o.omitRemote(unchecked)
	}
	if !o.omitted.strict {
		o.dropOmitted(target.NotFound) // a lost partition is a finding
	}
	o.printOmitted()
	bar := o.startProgress("verify", targets)
	defer bar.End()
	summary, err := verify.Run(ctx, o.FS, targets, verify.Options{
		Settings: settings, Jobs: remote.Jobs, Progress: bar.Add, Unreadable: o.printFailure, LogDirs: dirs,
		Pause: pause, Wanted: o.wantedPartition, NowMs: o.Env.Now().UnixMilli(), Report: report,
	})
	if err == nil && summary.Found() == 0 && o.filterText() != "" {
		err = unmatched // the filters match no partition, not even a missing one
	}
	return summary, err
}

// printVerdict prints the last line of verify, which starts with "OK" only if the exit status is 0. failing reports
// whether a finding has reached the severity of --fail-on.
func (o *options) printVerdict(s verdict, failing bool) {
	word := "OK"
	switch {
	case s.Findings[verify.Error] > 0:
		word = "FAILED"
	case s.Unreadable > 0, len(o.printOmitted()) > 0 && len(o.omitted.failing()) > 0:
		word = "INCOMPLETE"
	case failing:
		word = "WARNING"
	}
	var parts []string
	if s.local {
		parts = append(parts, numFmt.Count(int64(s.Partitions), "partition")+", "+
			numFmt.Count(s.Records, "record")+" checked")
	}
	if s.Remote != nil {
		parts = append(parts, remoteVerdict(s.Remote))
	}
	if s.MissingPartitions > 0 {
		parts = append(parts, numFmt.Count(int64(s.MissingPartitions), "partition")+" missing")
	}
	if s.MissingRecords > 0 {
		parts = append(parts, "up to "+numFmt.Count(s.MissingRecords, "record")+" missing")
	}
	if s.Found() > 0 {
		var found []string
		for _, severity := range verify.Severities {
			if n := s.Findings[severity]; n > 0 {
				found = append(found, numFmt.Count(n, string(severity)))
			}
		}
		parts = append(parts, strings.Join(found, ", "))
	}
	if s.Unreadable > 0 {
		parts = append(parts, numFmt.Count(int64(s.Unreadable), "file or directory", "files or directories")+
			" could not be read")
	}
	if s.MetadataElsewhere {
		parts = append(parts, "the metadata log is not here: add the other log.dirs for a full check")
	}
	if s.ZooKeeperMode {
		parts = append(parts, "from ZooKeeper mode, so there is no metadata log to check")
	}
	if s.Backup {
		parts = append(parts, `this is a backup: run "tidemark backup verify" to check for missing data`)
	} else if s.InUse {
		parts = append(parts, "a broker is using this directory")
	}
	fmt.Fprintln(o.Env.Stdout, word+": "+strings.Join(parts, "; "))
}
