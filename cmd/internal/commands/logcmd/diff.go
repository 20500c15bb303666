package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
)

const diffHelp = `Diff compares two replicas or copies and shows the first offset at which each partition
differs. A and B are partition directories, or log directories whose partitions are paired by
name.

Diff compares records with their timestamps, headers, leader epochs and producer ids. It
ignores segment boundaries, batching and compression. Replicas of a compacted topic can differ
because each broker compacts independently.

Healthy replicas often start and end at different offsets, and brokers hold different
partitions. Use --common to ignore these differences.

Use --from and --to to select records as in "tidemark log cat". For a time range, diff
compares all offsets from the first to the last record that either side has in the range.

` + metadataHelp + `

With --json, it prints one object of type "diff" per partition.

Exit status: 0 no difference, 1 a difference or corruption, 2 the command failed.`

const diffExample = `  tidemark log diff /var/lib/kafka/orders-0 /backup/orders-0
  tidemark log diff --common --topic 'orders*' /mnt/broker1 /mnt/broker2`

type diffOptions struct {
	from, to string
	common   bool
}

func diffCommand(o *options) *cobra.Command {
	var a diffOptions
	c := &cobra.Command{
		Use: "diff A B", Short: "Find the first difference between two replicas or copies",
		Long: diffHelp, Example: diffExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.diff(args, a) },
	}
	c.Flags().StringVar(&a.from, "from", "", "first OFFSET or TIME")
	c.Flags().StringVar(&a.to, "to", "", "OFFSET or TIME to stop before")
	c.Flags().BoolVar(&a.common, "common", false, "compare only the partitions and offsets that both sides have")
	cmdflags.NoFiles(c, "from", "to")
	return c
}

func (o *options) diff(args []string, a diffOptions) error {
	if len(args) != 2 {
		return errors.New("specify two partition directories or two log directories: tidemark log diff A B")
	}
	in, err := o.openRecords(args)
	if err != nil {
		return err
	}
	r, err := o.bounds(a.from, a.to, in)
	if err != nil {
		return err
	}
	targets, pairs, err := o.diffPairs(args[0], args[1], in.settings, a.common)
	if err != nil {
		return err
	}
	o.needOffsets(r.FromOffset, r.ToOffset)
	bar := o.startProgress("diff", targets)
	defer bar.End()
	var status error
	var empty []target.Target
	err = o.eachPartition(targets, func(t target.Target) (err error) {
		cfg, _ := in.settings.Topic(t)
		c, err := inspect.Diff(o.FS, pairs[t.Dir].a, pairs[t.Dir].b, cfg, r, bar.Add)
		if err != nil {
			return err
		}
		if c.Result == inspect.DiffSame && c.Equal == 0 {
			empty = append(empty, t)
		}
		if accepted := c.Result == inspect.DiffSame || c.Result == inspect.DiffRange && a.common; !accepted {
			status = &cli.Exit{Code: 1}
		}
		if o.JSON {
			return o.Emit(o.withOmitted(c, t.Topic, t.Dir, cmp.Or(pairs[t.Dir].b, &t).Dir))
		}
		_, err = fmt.Fprintf(o.Env.Stdout, "%s: %s\n", t.Name(), diffText(c, in.zone))
		return err
	})
	if a.from+a.to != "" {
		o.noteExtents(in, empty)
	}
	return cmp.Or(err, status)
}

// diffPair holds the two sides of a partition. One of them may be nil.
type diffPair struct{ a, b *target.Target }

// diffPairs returns one target for each partition, and the pairs keyed by the directories of those targets. Two
// partition directories are paired whatever their names. A partition directory is compared with only the same partition
// of a log directory.
func (o *options) diffPairs(pathA, pathB string, settings *target.Settings, common bool,
) ([]target.Target, map[string]diffPair, error) {
	as, wholeA, errA := o.diffTargets(pathA, settings)
	bs, wholeB, errB := o.diffTargets(pathB, settings)
	if err := cmp.Or(errA, errB); err != nil {
		return nil, nil, err
	}
	name := func(t target.Target) string {
		if wholeA || wholeB {
			return t.Name()
		}
		return ""
	}
	byName := map[string]diffPair{}
	for _, t := range as {
		byName[name(t)] = diffPair{a: &t}
	}
	for _, t := range bs {
		byName[name(t)] = diffPair{byName[name(t)].a, &t}
	}
	var targets []target.Target
	pairs := map[string]diffPair{}
	for _, t := range slices.Concat(as, bs) {
		p, first := byName[name(t)]
		delete(byName, name(t))
		// A side may lack the partition only if it is a whole log directory, and --common is not set.
		usableA := p.a != nil || wholeA && !common
		usableB := p.b != nil || wholeB && !common
		if first && usableA && usableB {
			targets = append(targets, t)
			pairs[t.Dir] = p
		}
	}
	if len(targets) == 0 {
		return nil, nil, fmt.Errorf("%s and %s have no partition in common", pathA, pathB)
	}
	return targets, pairs, nil
}

// diffTargets returns the partitions at path, and whether path is a log directory. In a log directory, it skips strays
// and future replicas.
func (o *options) diffTargets(path string, settings *target.Settings) (targets []target.Target, whole bool, err error) {
	if targets, err = o.resolveBothTiers([]string{path}); err == nil {
		targets, err = o.selectBothTiers(targets, []string{path}, settings)
	}
	if errors.As(err, new(noPartitionError)) {
		return nil, true, nil
	}
	targets = slices.DeleteFunc(targets, o.isHiddenMetadata)
	if len(targets) == 1 && !targets[0].InWholeDir() {
		return targets, false, nil
	}
	return slices.DeleteFunc(targets, func(t target.Target) bool { return t.State != layout.Live }), true, err
}
