package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
)

// transactionWait is how long a search waits for an open transaction that holds selected records back.
var transactionWait = 5 * time.Second

// A selection is the records that the arguments and the [selectionFlags] describe. It holds every rule about which
// records belong to a result and when that result is partial, so a subcommand only says what to do with them.
type selection struct {
	*options
	input
	flags    selectionFlags
	wanted   inspect.CatOptions
	registry *schemas.Registry // nil without --decode
	keys     keySearch

	compaction inspect.CompactionCheck

	undecoded map[string]target.Omission // by directory; the counts are final only when a search ends
}

// partitionScan holds what a subcommand needs to read the selected records of one partition.
type partitionScan struct {
	target   target.Target
	config   commitlog.Config
	wanted   inspect.CatOptions
	registry *schemas.Registry // nil without --decode
}

// openSelection opens the source and evaluates the flags.
func (o *options) openSelection(args []string, flags selectionFlags) (*selection, error) {
	in, err := o.openRecords(args)
	if err != nil {
		return nil, err
	}
	in.targets = o.withoutCopies(in)
	return o.newSelection(args, in, flags)
}

func (o *options) newSelection(args []string, in input, flags selectionFlags) (s *selection, err error) {
	s = &selection{options: o, input: in, flags: flags, undecoded: map[string]target.Omission{},
		keys: keySearch{options: o, text: flags.keyEquals, byName: map[string]*topicKeys{}}}
	s.wanted = inspect.CatOptions{Committed: flags.committed(), MarkAborted: !flags.committed(), Omit: s.noteOmission,
		Wait: inspect.NewTransactionWait(o.ctx, transactionWait),
		Warn: func(text string) { fmt.Fprintln(o.Env.Stderr, "warning:", text) }}
	if s.wanted.Range, err = o.bounds(flags.from, flags.to, in); err != nil {
		return nil, err
	}
	if s.wanted.Conditions, err = flags.conditions(o.WarnOfInput); err != nil {
		return nil, err
	}
	if s.registry, err = o.loadSchemas(flags.decodeFlags, args, in); err != nil {
		return nil, err
	}
	o.needOffsets(s.wanted.FromOffset, s.wanted.ToOffset)
	o.noteDeletedStart(in, s.wanted.Range)
	o.announceCost(in, s.wanted)
	return s, nil
}

// withoutCopies keeps one directory for each partition, so that no record is selected twice. Several brokers have
// replicas of a partition, and a log directory can also hold an unused copy or a deleted topic of the same name.
func (o *options) withoutCopies(in input) []target.Target {
	if o.readsCluster() {
		return in.targets
	}
	isReplica := func(t target.Target) bool { return t.State == layout.Live && t.LogDir != "" && t.Segments == nil }
	replicas := slices.DeleteFunc(slices.Clone(in.targets), func(t target.Target) bool { return !isReplica(t) })
	chosenDirs, chosenTopics := map[string]bool{}, map[string]bool{}
	for _, t := range inspect.CurrentReplicas(o.FS, replicas, in.settings) {
		chosenDirs[t.Dir] = true
		chosenTopics[t.Topic] = true
	}
	var skipped []string
	kept := slices.DeleteFunc(in.targets, func(t target.Target) bool {
		isCopy := isReplica(t) && !chosenDirs[t.Dir] || t.State != layout.Live && !t.Named() && chosenTopics[t.Topic]
		if isCopy {
			skipped = append(skipped, t.Dir)
			o.omitted.forget(t.Dir)
		}
		return isCopy
	})
	if len(skipped) > 0 {
		fmt.Fprintf(o.Env.Stderr, "note: each partition is read from its most recent replica; to read %s instead, specify "+
			"only that directory\n", human.List(skipped))
	}
	return kept
}

func (s *selection) noteOmission(x target.Omission) {
	if x.Reason == target.Undecoded {
		s.undecoded[x.Dir] = x
	} else {
		s.omit(x)
	}
}

func (s *selection) omitUndecoded() {
	for _, dir := range slices.Sorted(maps.Keys(s.undecoded)) {
		s.omit(s.undecoded[dir])
	}
	clear(s.undecoded)
}

// scanOf returns the scan of all selected records of a partition.
func (s *selection) scanOf(t target.Target) partitionScan {
	p := partitionScan{t, s.configOf(t), s.wanted, s.registry}
	if s.flags.explain {
		p.wanted.Usage = new(scan.Usage)
	}
	return s.keys.prepare(p)
}

// A scanPlan returns the scan of a partition. After an error, the scan still covers what can be read.
type scanPlan func(target.Target) (partitionScan, error)

// errEnough ends a search before its remaining partitions.
var errEnough = errors.New("no more records are needed")

// each calls read for each of the given partitions, under a progress bar with the title what.
func (s *selection) each(what string, targets []target.Target, read func(partitionScan) error) error {
	s.keys.plan(s)
	return s.eachPlanned(what, targets, s.wholePartitions, read)
}

func (s *selection) wholePartitions() scanPlan {
	return func(t target.Target) (partitionScan, error) { return s.scanOf(t), nil }
}

// eachPlanned is like each, for a subcommand that needs only some of the selected records. Its plan may return
// errEnough.
func (s *selection) eachPlanned(what string, targets []target.Target, newPlan func() scanPlan,
	read func(partitionScan) error) error {
	defer s.omitUndecoded()
	var explanations []scanExplanation
	defer func() { s.printExplanations(explanations, s.JSON) }()
	bar := s.startProgress(what, targets)
	defer bar.End()
	s.wanted.Progress = bar.Add
	plan := newPlan()
	var searched []target.Target
	err := s.eachPartition(targets, func(t target.Target) error {
		cost := s.tiers.measure(t)
		p, err := plan(t)
		if errors.Is(err, errEnough) {
			return nil
		}
		if err = cmp.Or(err, s.keys.run(p, read)); err == nil {
			searched = append(searched, t)
		}
		if s.flags.explain {
			explanations = append(explanations, explainScan(t, p.wanted.Usage, cost()))
		}
		return err
	})
	if s.ctx.Err() == nil && s.Stdout.Err == nil {
		s.omitCompacted(searched) // after the search, because the cleaner may have run meanwhile
	}
	if err == nil {
		s.keys.reportSkipped()
	}
	return cmp.Or(err, s.registry.Err())
}

// omitCompacted reports the partitions in which compaction has passed the end of the range.
func (s *selection) omitCompacted(targets []target.Target) {
	found := inspect.LookUpEach(targets, func(t target.Target) *target.Omission {
		x, err := s.compaction.Omission(s.FS, t, s.settings, s.wanted.Range, s.zone)
		if err != nil {
			return new(t.OmitOffsets(target.Compacted, -1, -1, "cannot tell whether compaction has passed the range: %v", err))
		}
		return x
	})
	for _, x := range found {
		if x != nil {
			s.omit(*x)
		}
	}
}
