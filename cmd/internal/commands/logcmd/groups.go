package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

const groupsHelp = `Groups shows each committed offset of the consumer groups, when it was committed, the consumer
lag, and the timestamp of the first unread record. Offsets committed in open or aborted
transactions are ignored.

With a range or a filter, it instead shows how many of the selected records each group has read,
which means that they are below its committed offsets.

For directories, it reads __consumer_offsets in the log directory of DIR, so specify all log
directories of the nodes. A running cluster shows the groups that you may describe, and does not
reveal the time of a commit. A bucket has no offsets.

With --json, it prints objects of type "position", or else of type "progress".`

const groupsExample = `  tidemark log groups /var/lib/kafka
  tidemark log groups --group billing --topic orders --zone UTC /var/lib/kafka
  tidemark log groups --bootstrap-server kafka1:9092 --topic orders --from 14:05 --to 14:20 --header version=1.42
  tidemark log groups --json /var/lib/kafka | jq -c 'select(.lag > 0)'`

func groupsCommand(o *options) *cobra.Command {
	var ids []string
	var flags selectionFlags
	c := &cobra.Command{
		Use: "groups DIR...", Short: "Show the lag of consumer groups, or how many selected records they have read",
		Long: groupsHelp, Example: groupsExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.groups(args, flags, ids) },
	}
	c.Flags().StringArrayVar(&ids, "group", nil, "only the group with this `ID`; may be repeated")
	_ = c.RegisterFlagCompletionFunc("group", cobra.NoFileCompletions)
	o.addSelectionFlags(c, &flags)
	return c
}

func (o *options) groups(args []string, flags selectionFlags, ids []string) error {
	if i := slices.IndexFunc(args, o.IsBucket); i >= 0 {
		return fmt.Errorf("%s is a bucket, which has no committed offsets: specify the log directories of the brokers, "+
			"a backup, or --bootstrap-server", args[i])
	}
	selects := flags.from+flags.to != "" || flags.filtersContent()
	if !selects && !o.readsCluster() {
		in, all, status := o.positionsInFiles(args, ids)
		if isFatal(status) {
			return status
		}
		return cmp.Or(o.printPositions(all, ids, in), status)
	}
	s, err := o.openSelection(args, flags)
	if err != nil {
		return err
	}
	var all []*inspect.GroupPosition
	var status error
	if o.readsCluster() {
		all, status = o.positionsInCluster(s.input, ids)
	} else {
		_, all, status = o.positionsInFiles(args, ids)
	}
	if isFatal(status) {
		return status
	}
	if !selects || len(all) == 0 && len(ids) > 0 {
		return cmp.Or(o.printPositions(all, ids, s.input), status)
	}
	return cmp.Or(s.printProgress(all), status)
}

// isFatal is false for an exit status, which means that the problem was printed and the other results are valid.
func isFatal(err error) bool { return err != nil && !errors.As(err, new(*cli.Exit)) }

// positionsInFiles reads __consumer_offsets beside the named partitions, and measures the lag in the logs there. Unless
// the arguments include that topic, it returns only the offsets for the named partitions.
func (o *options) positionsInFiles(args, ids []string) (in input, all []*inspect.GroupPosition, status error) {
	zone, zoneErr := o.Location()
	settings, settingsErr := o.config.Settings(o.Env, o.FS)
	_, patternErr := o.wanted(target.Target{})
	named, err := o.resolve(args)
	if err := cmp.Or(zoneErr, settingsErr, patternErr, err); err != nil {
		return in, nil, err
	}
	in = input{settings: settings, zone: zone}
	if in.targets, err = inspect.WithSiblings(o.FS, named); err != nil {
		return in, nil, err
	}
	o.omit(settings.OmittedPartitions(target.Selection{Found: in.targets, LogDirs: target.LogDirs(o.FS, args),
		Topic: func(name string) bool { return name == kafka.OffsetsTopic }, Partition: func(int32) bool { return true }})...)
	in.targets = inspect.CurrentReplicas(o.FS, in.targets, settings)
	if all, status = o.readPositions(in); isFatal(status) {
		return in, nil, status
	}
	wholeNode := slices.ContainsFunc(named, func(t target.Target) bool { return t.Topic == kafka.OffsetsTopic })
	all = slices.DeleteFunc(all, func(p *inspect.GroupPosition) bool {
		otherGroup := len(ids) > 0 && !slices.Contains(ids, p.Group)
		return otherGroup || !o.wantedPartition(p.Topic, p.Partition) || !wholeNode && !slices.ContainsFunc(named, p.In)
	})
	byTopic := map[string][]*inspect.GroupPosition{}
	for _, p := range all {
		byTopic[p.Topic] = append(byTopic[p.Topic], p)
	}
	read := slices.DeleteFunc(in.targets, func(t target.Target) bool { return byTopic[t.Topic] == nil })
	if err := o.mountRemote(read, settings); err != nil {
		return in, nil, err
	}
	// Remote offsets matter only if a group has committed one, which omitUnmeasured reports.
	o.dropOmitted(target.RemoteOnly)
	err = o.eachPartition(read, func(t target.Target) error {
		return inspect.MeasureLag(o.ctx, o.FS, t, settings, byTopic[t.Topic])
	})
	o.omitUnmeasured(all)
	return in, all, cmp.Or(status, err)
}

// omitUnmeasured reports the partitions in which a group's first unread record is not available.
func (o *options) omitUnmeasured(all []*inspect.GroupPosition) {
	reasons := map[string]target.OmissionReason{"unknown": target.NotFound, "remote": target.RemoteOnly}
	for _, p := range all {
		if reason, ok := reasons[p.Status]; ok {
			o.omit(target.OmitPartitions(reason, p.Topic, []int32{p.Partition},
				"the first unread record of partition %d is not in the given paths", p.Partition))
		}
	}
}

// readPositions returns the readable positions even if it fails.
func (o *options) readPositions(in input) (all []*inspect.GroupPosition, err error) {
	sources := slices.DeleteFunc(slices.Clone(in.targets), func(t target.Target) bool {
		return t.Topic != kafka.OffsetsTopic
	})
	if len(sources) == 0 {
		return nil, errors.New("found no partition of __consumer_offsets: specify all log directories of the node; " +
			"if you did, it holds no groups")
	}
	bar := o.startProgress("groups", sources)
	defer bar.End()
	var damaged error
	err = o.eachPartition(sources, func(t target.Target) error {
		stored, err := inspect.ReadGroups(o.FS, t, in.settings, bar.Add)
		if stored.Corruption != "" {
			o.printFailure(t, errors.New("offsets may be wrong or out of date: "+stored.Corruption))
			damaged = &cli.Exit{Code: 2}
		}
		all = append(all, stored.Positions()...)
		return err
	})
	slices.SortStableFunc(all, func(a, b *inspect.GroupPosition) int { return cmp.Compare(a.Group, b.Group) })
	return all, cmp.Or(err, damaged)
}

func (o *options) printPositions(all []*inspect.GroupPosition, ids []string, in input) error {
	if len(all) == 0 && len(ids)+len(o.topics)+len(o.parts) > 0 {
		return errors.New("no committed offset matches --group, --topic and --partition: omit them to list all")
	}
	if o.JSON {
		for _, p := range all {
			if err := o.Emit(p); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(o.Env.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "GROUP\tMEMBERS\tPARTITION\tOFFSET\tLAG\tCOMMITTED\tFIRST UNREAD")
	for _, p := range all {
		unread, committed := strings.ReplaceAll(p.Status, "-", " "), "-"
		if p.CommitTimestamp >= 0 {
			committed = human.FormatTime(p.CommitTimestamp, in.zone)
		}
		if p.Status == "lagging" {
			unread = human.FormatTime(p.UnreadTimestamp, in.zone)
		}
		fmt.Fprintf(w, "%s\t%s\t%s-%d\t%d\t%s\t%s\t%s\n", tableWord(p.Group), knownNumber(int64(p.Members)),
			tableWord(p.Topic), p.Partition, p.Offset, knownNumber(p.Lag), committed, unread)
	}
	return w.Flush()
}

func knownNumber(n int64) string {
	if n < 0 {
		return "-"
	}
	return itoa(n)
}

// tableWord quotes a name that would break the table or the terminal.
func tableWord(name string) string {
	if quoted := strconv.Quote(name); name == "" || strings.Contains(name, " ") || len(quoted) > len(name)+2 {
		return quoted
	}
	return name
}
