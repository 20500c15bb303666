package logcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/observe/htmlreport"
	"tidemark/internal/offline/target"
	"tidemark/vfs"
)

const reportHelp = `Report writes the "Time" page of the web UI for a log directory. It shows what needs attention
and, for each partition, its traffic, segments, groups, retention and lookup performance. It
reads the logs in full to include the results of verify, stats and cache. The report contains
the names of topics, groups and transactions, but no records.

The report is a single file and loads nothing from the network. It follows the browser's light
or dark mode and fits a phone screen. For --json output, use verify, stats and cache instead.`

const reportExample = `  tidemark log report -o report.html /var/lib/kafka
  tidemark log report --topic 'orders*' --zone UTC -o orders.html /var/lib/kafka`

func reportCommand(o *options) *cobra.Command {
	var out string
	var maxPartitions int
	c := &cobra.Command{
		Use: "report -o FILE DIR...", Short: "Write an HTML report with charts for each partition",
		Long: reportHelp, Example: reportExample,
		RunE: func(c *cobra.Command, args []string) error {
			o.KeepCacheCold()
			return o.report(c.Context(), args, out, maxPartitions)
		},
	}
	c.Flags().StringVarP(&out, "output", "o", "", "file to create or replace, or - for standard output")
	c.Flags().IntVar(&maxPartitions, "max-partitions", 50, "how many partitions get charts; the others are only listed")
	return c
}

func (o *options) report(ctx context.Context, args []string, out string, maxPartitions int) (err error) {
	if out == "" || o.JSON {
		return errors.New("specify the output file with -o FILE; report does not support --json")
	}
	in, err := o.openTargets(args)
	if err != nil {
		return err
	}
	info, err := os.Stat(out)
	if err == nil && info.IsDir() {
		return fmt.Errorf("-o %s is a directory; specify a file", out)
	}
	bar := o.startProgress("report", in.targets)
	defer bar.End()
	ro := htmlreport.Options{
		Settings: in.settings, Now: o.Env.Now(), Zone: in.zone, Title: strings.Join(args, ", "), MaxPartitions: maxPartitions,
		Progress: bar.Add, Omitted: o.printOmitted(),
	}
	if len(o.topics)+len(o.parts) == 0 {
		ro.LogDirs = target.LogDirs(vfs.OS(), args) // use the real file system to exclude buckets
	}
	write := func(w io.Writer) error {
		err := htmlreport.Write(ctx, o.FS, in.targets, ro, w)
		return cmp.Or(o.tiers.takeFailure(), err)
	}
	switch {
	case out == "-":
		err = write(o.Env.Stdout)
	case info != nil && !info.Mode().IsRegular():
		err = writeDevice(out, write)
	default:
		err = replaceFile(out, write)
	}
	if err == nil {
		fmt.Fprintf(o.Env.Stderr, "%s: %s\n", out, numFmt.Count(int64(len(in.targets)), "partition"))
	}
	return err
}

// writeDevice writes to a pipe or terminal, which a rename must not replace.
func writeDevice(name string, write func(io.Writer) error) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

// replaceFile writes a temporary file and renames it when it is complete. If name is a link, its target is replaced.
func replaceFile(name string, write func(io.Writer) error) (err error) {
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target
	}
	f, err := os.CreateTemp(filepath.Dir(name), ".report-*")
	if err != nil {
		return fmt.Errorf("-o %s: %w", name, errors.Unwrap(err))
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	defer removeOnSignal(f.Name())()
	if err = errors.Join(write(f), f.Chmod(0o644), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), name)
}

// removeOnSignal removes the file and exits on a signal, until stop is called.
func removeOnSignal(name string) (stop func()) {
	signals, done := make(chan os.Signal, 1), make(chan struct{})
	signal.Notify(signals, cli.StopSignals()...)
	go func() {
		select {
		case s := <-signals:
			_ = os.Remove(name)
			os.Exit(128 + int(s.(syscall.Signal)))
		case <-done:
		}
	}()
	return func() {
		signal.Stop(signals)
		close(done)
	}
}
