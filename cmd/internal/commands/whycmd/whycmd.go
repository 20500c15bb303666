// Package whycmd implements "tidemark why". It gets a report from an admin port, as a client or from directories, and
// prints it; the packages why and connectcheck do the work.
package whycmd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/dirargs"
	"tidemark/cmd/internal/output/console"
	"tidemark/internal/human"
	"tidemark/internal/observe/why"
	"tidemark/internal/offline/target"
)

const whyHelp = `Why diagnoses an outage, a stuck consumer or producer, a disk that is filling up, or a slow
timestamp lookup. It prints each cause and its remedy, outages first. If it finds no problems,
it prints only a summary on standard error. With --group or --topic, it first prints the state
of that group or topic, and then the causes that affect it, including cluster-wide errors.

By default, it queries the admin port of any running node, which reports on the entire
cluster. If that port uses TLS, the CA comes from the ssl.* settings of --command-config.
TIDEMARK_ADMIN_TOKEN_FILE applies only to localhost and the hosts in that file.

With --bootstrap-server, it connects to Kafka or Tidemark as a client does: DNS, TCP, TLS,
SASL, metadata, and then every advertised address. It reports the first step that fails and
the setting to change. It then checks the partitions and groups that the user may describe,
and with --for, watches the groups' progress for that long. Run it where the client runs.
The address can also come from --command-config, or from the file in TIDEMARK_COMMAND_CONFIG
if you supply no admin token.

With DIR, it reads the log directories or partition directories of one Kafka or Tidemark node,
running or stopped, and changes nothing. Files do not show rejected requests, quotas, missed
heartbeats, the fetch limits of clients, or the state of the brokers and controllers.

Notes describe conditions that also occur on healthy brokers, such as a cold page cache or a
few wasted bytes. They are listed with --about, --group or --all. Notes about waiting
consumers are always listed.

With --json, it prints objects of type "cause", and one of type "summary".

Exit status: 0 no problems or only notes, 1 a cause was found, 2 the command failed or could
not examine everything.`

const whyExample = `  tidemark why
  tidemark why --group billing --admin broker1:9464 --token-file admin.token
  tidemark why --bootstrap-server kafka1:9092 --command-config client.properties
  tidemark why --about disks --config server.properties /var/lib/kafka
  tidemark why --about lookups /var/lib/kafka/orders-0`

// numFmt formats numbers and counts for the terminal.
const numFmt = human.TerminalStyle

// options holds the streams, and the flags that describe directories or a client.
type options struct {
	*console.Console
	dirs    *dirargs.Resolver
	config  cmdflags.Config
	cluster cmdflags.Client
	omitted []target.Omission // what the backups among the directories lack
}

func newOptions(env *cli.Env) *options {
	o := &options{Console: console.New(env)}
	o.dirs = dirargs.New(o.Console, &o.config)
	return o
}

// Command returns "tidemark why". It prints its own errors and returns a [cli.Exit].
func Command(env *cli.Env) *cobra.Command {
	o := newOptions(env)
	var q why.Question
	var port adminPort
	c := &cobra.Command{
		Use: "why [DIR...]", Short: "Diagnose an outage, a stuck client, a full disk or a slow lookup",
		Long: whyHelp, Example: whyExample,
		RunE: o.PrintingErrors(func(c *cobra.Command, args []string) error {
			defer o.printOmitted()
			report, err := o.diagnose(c, args, port, q)
			if err != nil {
				return err
			}
			return o.printCauses(report)
		}),
	}
	o.PrintFlagErrors(c)
	f := c.Flags()
	f.StringVar((*string)(&q.Area), "about", "",
		"only this `AREA`: cluster, controllers, producers, consumers, disks or lookups")
	f.StringVar(&q.Group, "group", "", "only the group with this `ID`, and its topics")
	f.StringSliceVar(&q.Topics, "topic", nil, "only topics with these `NAMES`; * and ? match as in a shell")
	f.BoolVar(&q.Notes, "all", false, "list notes too")
	f.DurationVar(&q.MinDuration, "for", why.DefaultMinDuration,
		"`DURATION` after which an open transaction or an inactive group member is reported")
	o.AddJSONFlag(f)
	f.StringVar(&port.address, "admin", "127.0.0.1:9464", "`HOST:PORT` or URL of any node's tidemark.admin.listener")
	f.StringVar(&port.tokenFile, "token-file", "",
		"`FILE` with the token of the admin port (default $"+cli.TokenVariable+")")
	f.StringVar(&o.config.File, "config", "", "with DIR: `FILE` with the broker's settings (server.properties)")
	f.StringArrayVar(&o.config.Set, "set", nil, "with DIR: `KEY=VALUE`, a topic config that applies to all topics")
	o.addClientFlags(c)
	_ = c.RegisterFlagCompletionFunc("topic", o.dirs.CompleteTopics)
	_ = c.RegisterFlagCompletionFunc("about", cobra.FixedCompletions(
		[]string{string(why.Cluster), string(why.Controllers), string(why.Producers), string(why.Consumers),
			string(why.Disks), string(why.Lookups)}, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (o *options) diagnose(c *cobra.Command, dirs []string, port adminPort, q why.Question) (*why.Report, error) {
	if q.MinDuration == 0 {
		q.MinDuration = 1 // zero would select the default, so use the smallest duration
	}
	switch err := q.Check(); {
	case err != nil:
		return nil, err
	case o.connectsAsClient(c, dirs, q):
		return o.diagnoseAsClient(c, dirs, q)
	case c.Flags().Changed("timeout"):
		return nil, errors.New("--timeout needs --bootstrap-server")
	case c.Flags().Changed("command-config") && !c.Flags().Changed("admin"):
		return nil, errors.New("--command-config needs --bootstrap-server or --admin")
	case len(dirs) > 0 && (c.Flags().Changed("admin") || port.tokenFile != ""):
		return nil, errors.New("specify either DIR, or --admin and --token-file for a running broker")
	case len(dirs) > 0:
		return o.diagnoseDirs(c.Context(), dirs, q)
	case o.config.File != "" || len(o.config.Set) > 0:
		return nil, errors.New("--config and --set need a DIR: a running broker knows its settings")
	}
	files := []cli.HTTPSConfig{cli.Connection{File: o.cluster.File}.ForHTTPS()}
	if o.cluster.File != "" {
		files = append(files, cli.Connection{}.ForHTTPS())
	}
	port.settings = sync.OnceValues(func() (cli.Properties, error) { return files[0].Load(o.Env) })
	if !c.Flags().Changed("token-file") {
		var err error
		if port.tokenFile, err = port.defaultTokenFile(o.Env, files...); err != nil {
			return nil, err
		}
	}
	return port.fetchReport(c.Context(), q)
}

func (o *options) diagnoseDirs(ctx context.Context, paths []string, q why.Question) (*why.Report, error) {
	o.dirs.KeepCacheCold()
	settings, err := o.config.Settings(o.Env, o.dirs.FS)
	if err != nil {
		return nil, err
	}
	targets, omitted, err := o.dirs.Resolve(paths, dirargs.Selection{})
	if err != nil {
		return nil, err
	}
	o.omitted = omitted
	fsys := o.dirs.FS
	bar := o.StartBytes("why", func() int64 { return target.SizeBytes(fsys, targets) })
	defer bar.End()
	return why.DiagnoseDirs(ctx, why.Disk{FS: fsys, Targets: targets, LogDirs: target.LogDirs(fsys, paths),
		Settings: settings, Now: o.Env.Now(), Progress: bar.Add}, q)
}

func (o *options) printOmitted() {
	var printer dirargs.OmissionPrinter
	for _, x := range o.omitted {
		printer.Print(o.Stderr, x, false)
	}
	printer.Finish(o.Stderr, "tidemark log ls --json --fail-if-partial")
}

// printCauses leaves write errors to PrintingErrors.
func (o *options) printCauses(r *why.Report) error {
	for _, s := range r.States {
		if !o.JSON {
			fmt.Fprintln(o.Env.Stdout, s.Sentence)
		}
	}
	counts := map[string]int{}
	for _, f := range r.Findings {
		if o.JSON {
			_ = o.Emit(f)
			continue
		}
		if counts[f.Cause]++; counts[f.Cause] > human.MaxListed {
			if counts[f.Cause] == human.MaxListed+1 {
				fmt.Fprintf(o.Env.Stdout, "More [%s] findings are not shown; use --topic or --group to filter, or "+
					"--json to list all.\n", f.Cause)
			}
			continue
		}
		text := f.Sentence
		if f.Headline != "" {
			text = f.Headline + "\n  " + text
		}
		if f.Others > 0 {
			text += " This also affects " + numFmt.Count(int64(f.Others), "other partition") + "."
		}
		fmt.Fprintf(o.Env.Stdout, "%s [%s] %s\n  %s\n", f.Severity, f.Cause, text,
			strings.ReplaceAll(f.Advice, "\n", "\n  "))
	}
	if o.JSON {
		_ = o.Emit(r.Summary)
	} else {
		o.printCoverage(r)
	}
	for _, gap := range r.Gaps {
		fmt.Fprintln(o.Env.Stderr, "tidemark:", gap)
	}
	switch {
	case len(r.Gaps) > 0:
		return &cli.Exit{Code: 2}
	case len(r.Findings) > 0 && r.Findings[0].Severity != why.Note:
		return &cli.Exit{Code: 1}
	}
	return nil
}

func (o *options) printCoverage(r *why.Report) {
	w := o.Env.Stderr
	fmt.Fprint(w, summaryLine(r))
	if r.HiddenNotes > 0 {
		fmt.Fprintf(w, " --all adds %s.", numFmt.Count(int64(r.HiddenNotes), "note"))
	}
	fmt.Fprintln(w)
	if r.HiddenErrors > 0 {
		fmt.Fprintf(w, "Outside the filter, %s may be related:\n", numFmt.Count(int64(r.HiddenErrors), "error"))
	}
	for i, f := range r.HiddenCauses {
		if i == human.MaxListed {
			fmt.Fprintln(w, "  Use --json to list all.")
			break
		}
		fmt.Fprintf(w, "  [%s] %s\n", f.Cause, f.Sentence)
	}
	if r.Connection != "" {
		fmt.Fprintln(w, r.Connection)
	}
	if r.Quorum != "" {
		fmt.Fprintln(w, r.Quorum)
	}
	if r.Largest != "" {
		fmt.Fprintln(w, r.Largest)
	}
	for _, limit := range r.Limits {
		fmt.Fprintln(w, limit)
	}
}

// summaryLine starts with "No problems found" only if the report is complete, and has no findings or hidden errors.
func summaryLine(r *why.Report) string {
	line := "No problems found"
	switch {
	case len(r.Gaps) > 0:
		line = "Incomplete check: " + numFmt.Count(int64(len(r.Findings)), "finding")
	case len(r.Findings)+r.HiddenErrors > 0:
		line = numFmt.Count(int64(len(r.Findings)), "finding")
	}
	if r.Connection == "" && len(r.Findings) > 0 && r.Findings[0].Step != "" { // the client could not connect
		return line + "."
	}
	line += " in " + numFmt.Count(int64(r.Partitions), "partition") + " and " + numFmt.Count(int64(r.Groups), "group")
	if b := r.Brokers; b.Total > 0 {
		line += fmt.Sprintf("; %d of %s up", b.Up, numFmt.Count(int64(b.Total), "broker"))
	}
	if r.Bytes > 0 {
		line += fmt.Sprintf("; read %s of %s", human.FormatBytes(r.BytesRead), human.FormatBytes(r.Bytes))
	}
	return line + "."
}
