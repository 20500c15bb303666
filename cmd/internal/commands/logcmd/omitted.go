package logcmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/dirargs"
	"tidemark/cmd/internal/output/console"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/vfs"
)

// omissions collects the partitions and offsets that a result does not cover. They make the exit status 1, unless a
// script that runs on each broker in turn passes --fail-if-partial=false. A cluster should have every partition, so
// there an omitted partition or a corrupt batch always makes the command fail.
type omissions struct {
	fail bool // --fail-if-partial
	// strict means that the user has passed that flag, and so wants completeness even where it is expensive.
	strict bool
	// ownFilesOnly means that the subcommand maintains the given directories, and is not strict.
	ownFilesOnly bool

	queued  []target.Omission // not printed yet
	all     []target.Omission
	byTopic map[string][]target.Omission
	printer dirargs.OmissionPrinter
}

// failing returns the printed omissions that make the exit status 1.
func (s *omissions) failing() []target.Omission {
	elsewhere := []target.OmissionReason{target.OtherBrokers, target.OtherLogDirs, target.OutOfSync, target.UnknownCount}
	return slices.DeleteFunc(slices.Clone(s.all), func(x target.Omission) bool {
		return !s.fail || s.ownFilesOnly && slices.Contains(elsewhere, x.Reason)
	})
}

// take removes the queued omissions with a reason, and returns them by directory.
func (s *omissions) take(reason target.OmissionReason) map[string][]target.Omission {
	taken := map[string][]target.Omission{}
	s.queued = slices.DeleteFunc(s.queued, func(x target.Omission) bool {
		if x.Reason == reason {
			taken[x.Dir] = append(taken[x.Dir], x)
		}
		return x.Reason == reason
	})
	return taken
}

// forget drops the queued omissions of a directory that is not read.
func (s *omissions) forget(dir string) {
	s.queued = slices.DeleteFunc(s.queued, func(x target.Omission) bool { return x.Dir == dir })
}

// omit queues omissions until the subcommand knows which offsets it needs.
func (o *options) omit(list ...target.Omission) { o.omitted.queued = append(o.omitted.queued, list...) }

// needOffsets drops the queued omissions that are outside a range of offsets.
func (o *options) needOffsets(from, to *int64) {
	o.omitted.queued = slices.DeleteFunc(o.omitted.queued, func(x target.Omission) bool { return !x.Overlaps(from, to) })
}

// dropOmitted removes the queued omissions that a subcommand reports in its own way.
func (o *options) dropOmitted(reason target.OmissionReason) {
	o.omitted.queued = slices.DeleteFunc(o.omitted.queued, func(x target.Omission) bool {
		return x.Reason == reason && len(x.Partitions) > 0
	})
}

// omitAbsent records an omission for partitions that --topic and --partition select but that were not found in args.
func (o *options) omitAbsent(args []string, found []target.Target, settings *target.Settings) {
	dirs := target.LogDirs(vfs.OS(), args)
	settings.AddSearchDirs(dirs)
	absent := settings.OmittedPartitions(target.Selection{Found: found, LogDirs: dirs, Topic: o.topics.Selects,
		Partition: o.wantedNumber})
	o.omit(absent...)
	if !slices.ContainsFunc(found, func(t target.Target) bool { return o.topics.Selects(t.Topic) }) {
		return // the subcommand will fail because nothing matches
	}
	for _, pattern := range o.topics {
		matches := func(topic string) bool { return kafka.MatchesTopic(topic, pattern) }
		if !slices.ContainsFunc(found, func(t target.Target) bool { return matches(t.Topic) }) &&
			!slices.ContainsFunc(absent, func(x target.Omission) bool { return matches(x.Topic) }) {
			o.omit(target.OmitPartitions(target.NotFound, pattern, nil, "no partition matches this name in --topic"))
		}
	}
}

// omitCorrupt records an omission if a subcommand skipped any corrupt parts of a partition.
func (o *options) omitCorrupt(t target.Target, parts int64) {
	if parts > 0 {
		o.omit(t.OmitCorrupt())
	}
}

// printOmitted prints the queued omissions, and returns all so far.
func (o *options) printOmitted() []target.Omission {
	if o.live.Cluster != nil {
		o.omit(o.live.Omissions()...)
	}
	s := &o.omitted
	if s.byTopic == nil {
		s.byTopic = map[string][]target.Omission{}
	}
	for _, x := range s.queued {
		warn := o.readsCluster() && x.Reason != target.OpenTransaction && x.Reason != target.MaxLateness
		if !s.printer.Print(o.Stderr, x, warn) {
			continue
		}
		s.all = append(s.all, x)
		s.byTopic[x.Topic] = append(s.byTopic[x.Topic], x)
		if o.readsCluster() && x.Reason == target.Corrupt {
			o.live.incomplete = true
		}
	}
	s.queued = nil
	return s.all
}

// withOmitted adds the field "omitted" to the JSON object of a result, if its topic lacks partitions or one of its
// directories lacks offsets.
func (o *options) withOmitted(result any, topic string, dirs ...string) any {
	o.printOmitted()
	p := partialResult{result: result}
	for _, x := range o.omitted.byTopic[topic] {
		if x.Dir == "" || slices.Contains(dirs, x.Dir) {
			p.omitted = append(p.omitted, x)
		}
	}
	return p
}

// emitFor writes the result of one partition.
func (o *options) emitFor(t target.Target, result any) error {
	return o.Emit(o.withOmitted(result, t.Topic, t.Dir))
}

// emitSummary writes a result that covers all partitions.
func (o *options) emitSummary(result any) error {
	return o.Emit(partialResult{result, o.printOmitted()})
}

type partialResult struct {
	result  any
	omitted []target.Omission
}

func (p partialResult) MarshalJSON() ([]byte, error) {
	var object bytes.Buffer
	if err := console.WriteJSON(&object, p.result); err != nil || len(p.omitted) == 0 {
		return object.Bytes(), err
	}
	list, err := json.Marshal(p.omitted)
	return fmt.Appendf(bytes.TrimSuffix(object.Bytes(), []byte("}\n")), `,"omitted":%s}`, list), err
}

// finishOmitted runs after a subcommand, and returns the exit status that the omissions cause.
func (o *options) finishOmitted() error {
	o.printOmitted()
	o.omitted.printer.Finish(o.Stderr, "--json")
	failing := o.omitted.failing()
	type object struct {
		Type string `json:"type"`
		target.Omission
	}
	for i := 0; o.JSON && i < len(failing); i++ {
		_ = o.Emit(object{"omitted", failing[i]}) // o.Stdout records write errors
	}
	switch {
	case o.live.incomplete:
		return &cli.Exit{Code: 2}
	case len(failing) > 0:
		return &cli.Exit{Code: 1}
	}
	return nil
}
