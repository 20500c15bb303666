package logcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/dirargs"
	"tidemark/internal/config"
	"tidemark/internal/offline/target"
	"tidemark/internal/security/secretfile"
)

// input holds the partitions that a subcommand works on, their settings, and the zone for their times.
type input struct {
	targets  []target.Target
	settings *target.Settings
	zone     *time.Location
}

// openTargets evaluates the arguments and the shared flags, for a subcommand that reads both tiers.
func (o *options) openTargets(args []string) (in input, err error) {
	if in.zone, err = o.Location(); err != nil {
		return in, err
	}
	if in.settings, err = o.config.Settings(o.Env, o.FS); err != nil {
		return in, err
	}
	if o.readsCluster() {
		in.targets, err = o.clusterTargets()
		return in, err
	}
	found, err := o.resolveBothTiers(args)
	if err != nil {
		return in, err
	}
	o.omitAbsent(args, found, in.settings)
	in.targets, err = o.selectBothTiers(found, args, in.settings)
	o.omit(in.settings.NoteMissing(in.targets)...)
	return in, err
}

// targetsToChange is openTargets for a subcommand that writes files and prints no times.
func (o *options) targetsToChange(args []string) ([]target.Target, *target.Settings, error) {
	secretfile.RestrictNewFiles()
	settings, err := o.config.Settings(o.Env, o.FS)
	if err != nil {
		return nil, nil, err
	}
	settings.AddSearchDirs(target.LogDirs(o.FS, args))
	targets, err := o.localTargets(args, settings)
	return targets, settings, err
}

// localTargets returns the partitions in args that match --topic and --partition, for a subcommand that maintains
// files. It reports absent partitions only with --topic or an explicit --fail-if-partial.
func (o *options) localTargets(args []string, settings *target.Settings) ([]target.Target, error) {
	all, err := o.resolveFiles(args)
	if err != nil {
		return nil, err
	}
	if len(o.topics) > 0 || o.omitted.strict {
		o.omitAbsent(args, all, settings)
	}
	return o.filter(all, args)
}

// filter returns the partitions that match --topic and --partition, or an error if there are none.
func (o *options) filter(all []target.Target, args []string) ([]target.Target, error) {
	var out []target.Target
	for _, t := range all {
		ok, err := o.wanted(t)
		if err != nil {
			return nil, err
		}
		if ok {
			out = append(out, t)
		}
	}
	if len(out) == 0 {
		hint := o.filterText()
		if hint == "" && len(target.LogDirs(o.FS, args)) > 0 {
			hint = ": tidemark log verify shows whether one is missing"
		} else if hint != "" && len(all) > 0 {
			hint += ": " + o.filterAdvice(all)
		}
		return nil, noPartitionError{fmt.Errorf("no partition in %s%s", strings.Join(args, ", "), hint)}
	}
	return out, nil
}

// resolve returns all partitions in args, and queues the omissions of the backups among them.
func (o *options) resolve(args []string) ([]target.Target, error) {
	all, omitted, err := o.Resolve(args, dirargs.Selection{Topics: o.topics, Partition: o.wantedNumber})
	o.omit(omitted...)
	return all, err
}

// resolveFiles is like resolve, but returns the real directories of a backup, for a subcommand that maintains files.
func (o *options) resolveFiles(args []string) ([]target.Target, error) {
	fsys, views := o.FS, o.Views
	all, err := o.resolve(args)
	for i, t := range all {
		if p := o.Views.Partition(t.Dir); p != nil {
			all[i].Dir = p.Dir
		}
	}
	o.FS, o.Views = fsys, views
	return all, err
}

// noPartitionError means that the paths are readable but hold no matching partition.
type noPartitionError struct{ error }

// eachPartition calls fn for each partition. An error in one partition is printed and the others are still processed.
// The exit status is then 2.
func (o *options) eachPartition(targets []target.Target, fn func(t target.Target) error) error {
	var status error
	for _, t := range targets {
		o.printOmitted()
		err := o.tiers.watch(t, fn)
		if err != nil && t.LinkError() != nil {
			err = t.LinkError()
		}
		switch lost := o.Stdout.Err; {
		case err == nil:
		case len(targets) == 1 || lost != nil || o.ctx.Err() != nil:
			return err
		default:
			o.printFailure(t, err)
			status = &cli.Exit{Code: 2}
		}
	}
	return status
}

func (o *options) printFailure(t target.Target, err error) {
	fmt.Fprintf(o.Env.Stderr, "tidemark: %s: %v\n", t.Name(), err)
}

func (o *options) filterText() string {
	if len(o.topics)+len(o.parts) == 0 {
		return ""
	}
	return " matches --topic and --partition"
}

// filterAdvice suggests values for --topic and --partition after they matched nothing.
func (o *options) filterAdvice(all []target.Target) string {
	byTopic := map[string][]string{}
	for _, t := range all {
		if slices.Contains(o.topics, t.Name()) {
			return fmt.Sprintf("did you mean --topic %s --partition %d?", t.Topic, t.Partition)
		}
		byTopic[t.Topic] = append(byTopic[t.Topic], itoa(int64(t.Partition)))
	}
	topics := slices.Sorted(maps.Keys(byTopic))
	for _, typed := range o.topics {
		if numbers := byTopic[typed]; numbers != nil {
			return "the partitions of " + typed + " are " + dirargs.AbridgeNames(numbers)
		}
		if meant := config.Closest(typed, topics); meant != "" {
			return "did you mean --topic " + meant + "?"
		}
	}
	if len(o.topics) == 0 {
		if o.readsCluster() {
			return "tidemark kafka-topics --describe lists the partitions"
		}
		return "tidemark log ls lists the partitions"
	}
	return "the topics are " + dirargs.AbridgeNames(topics)
}

// wantedPartition is like wanted, but a malformed pattern matches nothing.
func (o *options) wantedPartition(topic string, partition int32) bool {
	ok, err := o.wanted(target.Target{Topic: topic, Partition: partition})
	return ok && err == nil
}

func (o *options) wanted(t target.Target) (bool, error) {
	match, err := o.topics.Match(t.Topic)
	return match && o.wantedNumber(t.Partition), err
}

func (o *options) wantedNumber(partition int32) bool {
	return len(o.parts) == 0 ||
		slices.ContainsFunc(o.parts, func(p [2]int32) bool { return p[0] <= partition && partition <= p[1] })
}
