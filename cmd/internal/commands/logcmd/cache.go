package logcmd

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/logdir"
)

const cacheHelp = `Cache shows how much of the files is in the page cache, by file type or, with --files, for
each file. If an index page is not cached, a lookup may wait for the disk. Sizes exclude
preallocated space, and the measurement leaves the page cache as it was.

It reports each partition with less than 90% of its index pages cached, and recommends values
for index.interval.bytes, segment.index.bytes or segment.bytes where they would help.

Linux reports the cached pages of a file only to its owner and to users with write permission.
For other files, and on other systems, the result is "unknown".

With --json, it prints one object of type "residency" per partition.`

const cacheExample = `  sudo -u kafka tidemark log cache /var/lib/kafka
  tidemark log cache --files --topic orders /var/lib/kafka`

func cacheCommand(o *options) *cobra.Command {
	var files bool
	c := &cobra.Command{
		Use: "cache DIR...", Short: "Show how much of the indexes and logs is in the page cache",
		Long: cacheHelp, Example: cacheExample,
		RunE: func(_ *cobra.Command, args []string) error {
			o.KeepCacheCold()
			return o.cache(args, files)
		},
	}
	c.Flags().BoolVar(&files, "files", false, "show each file")
	return c
}

func (o *options) cache(args []string, files bool) error {
	settings, err := o.config.Settings(o.Env, o.FS)
	if err != nil {
		return err
	}
	targets, err := o.localTargets(args, settings)
	if err != nil {
		return err
	}
	var total []indexstats.KindResidency
	var advice []indexstats.Advice
	err = o.eachPartition(targets, func(t target.Target) error {
		r, err := o.residency(t, settings, files)
		advice = append(advice, r.Advice...)
		if total == nil {
			total = r.Kinds
			return err
		}
		for i, k := range r.Kinds {
			total[i].Merge(k)
		}
		return err
	})
	if o.JSON {
		return err
	}
	for _, k := range total {
		if k.Files > 0 {
			fmt.Fprintf(o.Env.Stdout, "%-9s  %12s  %10s  %s\n", k.Kind, numFmt.Count(k.Files, "file ", "files"),
				human.FormatBytes(k.Bytes), residencyText(k))
		}
	}
	printAdvice(o.Env.Stdout, advice)
	return err
}

// printAdvice prints each fix once, after all the problems that it applies to.
func printAdvice(w io.Writer, advice []indexstats.Advice) {
	slices.SortStableFunc(advice, func(a, b indexstats.Advice) int { return strings.Compare(a.Fix, b.Fix) })
	for i, a := range advice {
		fmt.Fprintln(w, a.Problem)
		if i == len(advice)-1 || advice[i+1].Fix != a.Fix {
			fmt.Fprintf(w, "  %s\n", a.Fix)
		}
	}
}

// residency measures a partition's files. With --files or --json it prints each file at once, to save memory.
func (o *options) residency(t target.Target, settings *target.Settings, files bool) (residencyTail, error) {
	if !o.JSON {
		return o.measureCache(t, settings, func(f indexstats.FileResidency) error {
			if !files {
				return nil
			}
			return printFileResidency(o.Env.Stdout, t, f)
		})
	}
	line := startLine(o.Env.Stdout, residencyHead{"residency", t.Topic, t.Partition, t.Dir}, "files")
	r, err := o.measureCache(t, settings, func(f indexstats.FileResidency) error { return line.element(f) })
	if err != nil {
		return r, line.fail(err)
	}
	return r, line.end(o.withOmitted(r, t.Topic, t.Dir))
}

func (o *options) measureCache(t target.Target, settings *target.Settings, visit func(indexstats.FileResidency) error,
) (residencyTail, error) {
	r, err := indexstats.CacheResidency(o.FS, t, visit)
	if err != nil {
		return residencyTail{}, err
	}
	if t.IsMetadata() || logdir.IsBackup(o.FS, filepath.Join(t.Dir, "..")) { // topic configs do not apply to these
		return residencyTail{Kinds: r.Kinds}, nil
	}
	stats, err := indexstats.Measure(o.FS, t, indexstats.Config(o.FS, t, settings))
	if err != nil {
		return residencyTail{}, err
	}
	stats.SetResidency(r.Indexes())
	return residencyTail{r.Kinds, stats.Advice(t.Name(), settings.OnlyTidemarkServes(t))}, nil
}

// residencyHead and residencyTail are the fields of the JSON object before and after the list of files.
type residencyHead struct {
	Type      string `json:"type"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Dir       string `json:"dir"`
}

type residencyTail struct {
	Kinds  []indexstats.KindResidency `json:"kinds"`
	Advice []indexstats.Advice        `json:"advice,omitempty"`
}

func residencyText(k indexstats.KindResidency) string {
	text := "unknown"
	if k.Pages > 0 {
		text = fmt.Sprintf("%.1f%% resident", k.Percent())
	} else if k.Unknown == 0 {
		return "empty"
	}
	if k.Unknown > 0 && k.Pages > 0 {
		text += " (" + numFmt.Count(k.Unknown, "file") + " unknown)"
	}
	return text
}

func printFileResidency(w io.Writer, t target.Target, f indexstats.FileResidency) (err error) {
	name := filepath.Join(filepath.Base(t.Dir), filepath.Base(f.File))
	switch {
	case f.Resident < 0:
		_, err = fmt.Fprintf(w, "%s  %s  unknown: %s\n", name, human.FormatBytes(f.Bytes), f.Why)
	case f.Pages == 0:
		_, err = fmt.Fprintf(w, "%s  empty\n", name)
	default:
		_, err = fmt.Fprintf(w, "%s  %s  %s of %s  %s\n", name, human.FormatBytes(f.Bytes), numFmt.Number(f.Resident),
			numFmt.Count(f.Pages, "page"), strip(f.Strip))
	}
	return err
}

// strip draws percentages as shaded blocks.
func strip(parts []int8) string {
	var b strings.Builder
	for _, p := range parts {
		b.WriteRune([]rune(" ░▒▓█")[(int(p)+24)/25])
	}
	return b.String()
}
