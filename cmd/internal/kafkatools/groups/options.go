package groups

import "tidemark/cmd/internal/cli"

// groupsOptions are the options of the tool for one type of group.
type groupsOptions struct {
	groupType                                    groupType
	parser                                       cli.Parser
	bootstrap, commandConfig, timeout            *cli.Option
	group, allGroups, topic, allTopics           *cli.Option
	list, describe, delete, reset, deleteOffsets *cli.Option
	validateRegex                                *cli.Option
	dryRun, execute, export                      *cli.Option
	toOffset, fromFile, toDatetime, byDuration   *cli.Option
	toEarliest, toLatest, toCurrent, shiftBy     *cli.Option
	members, verbose, offsets, state, kind       *cli.Option
	internalTopic, allInternalTopics             *cli.Option
}

// parserFor returns the parser on which to declare an option that some tools lack. An unsupported option is declared on
// a throwaway parser and is never set.
func (o *groupsOptions) parserFor(supported bool) *cli.Parser {
	if supported {
		return &o.parser
	}
	return new(cli.Parser)
}

func newGroupsOptions(t groupType) *groupsOptions {
	o := &groupsOptions{groupType: t}
	p := &o.parser
	consumerOnly := o.parserFor(t == consumerGroups)
	streamsOnly := o.parserFor(t == streamsGroups)
	p.AddHelp()
	required := "REQUIRED"
	topic := "topic"
	partitions := "NAME, or NAME:0,1,2 for some of its partitions"
	switch t {
	case consumerGroups:
		required += " except with --validate-regex"
	case shareGroups:
		partitions += " (only for a reset)"
	case streamsGroups:
		topic = "input-topic"
	}
	o.bootstrap = p.Text("bootstrap-server", "server to connect to", required+": Brokers to connect to.")
	o.commandConfig = p.Text("command-config", "command config property file", "File with settings for the client.")
	o.timeout = p.Number("Long", "timeout", "timeout (ms)", "How long to try, in milliseconds.", "30000")
	o.group = p.Text("group", string(t)+" group", "The group. Repeat the option for several groups.")
	o.allGroups = p.Flag("all-groups", "All groups.")
	o.topic = p.Text(topic, "topic", "The topic whose offsets to reset or delete: "+partitions+
		". May be given several times.")
	o.allTopics = p.Flag("all-"+topic+"s", "With --reset-offsets: all partitions for which the group has offsets.")
	if t == streamsGroups {
		o.allTopics.Help = "Reset or delete the offsets of all input topics of the group."
	}
	o.list = p.Flag("list", "Show the names of groups.")
	o.describe = p.Flag("describe", "Show a group: its offsets and lag, its members or its state.")
	o.delete = p.Flag("delete", "Delete groups with all their offsets.")
	o.deleteOffsets = p.Flag("delete-offsets", "Delete offsets of a group for --"+topic+".")
	o.validateRegex = consumerOnly.Text("validate-regex", "regex", "Check whether a regular expression is valid for "+
		"topic subscriptions (RE2).")
	o.members = p.Flag("members", "With --describe: show the members.")
	o.offsets = p.Flag("offsets", "With --describe: show the offsets (the default).")
	o.verbose = p.Flag("verbose", "With --describe: show more columns.")
	o.state = p.Add(cli.Option{Name: "state", Arity: cli.OptionalArg, Help: "With --describe: show the state. " +
		"With --list: add a state column, and optionally filter by states such as stable,empty."})
	o.kind = consumerOnly.Add(cli.Option{Name: "type", Arity: cli.OptionalArg, Help: "With --list: add a type column, " +
		"and optionally filter by types such as classic,consumer."})
	o.internalTopic = streamsOnly.Text("delete-internal-topic", "",
		"With --reset-offsets --execute: delete this topic too. May be given several times.")
	o.allInternalTopics = streamsOnly.Flag("delete-all-internal-topics",
		"With --delete or --reset-offsets --execute: delete the group's changelog and repartition topics too.")
	o.addReset()
	return o
}

func (o *groupsOptions) addReset() {
	p := &o.parser
	exceptShare := o.parserFor(o.groupType != shareGroups)
	help := "Move the offsets of a group without members, for --" + o.topic.Name + " or --" + o.allTopics.Name +
		", to where one of the --to options says. It needs --execute or --dry-run."
	if o.groupType == consumerGroups {
		help = "Move the offsets of a group without members, for --topic, --all-topics or the partitions in a file, " +
			"to where one of the --to options says. Without --execute it only shows the new offsets."
	}
	o.reset = p.Flag("reset-offsets", help)
	o.dryRun = p.Flag("dry-run", "With --reset-offsets: change nothing.")
	o.execute = p.Flag("execute", "With --reset-offsets: change the offsets.")
	o.export = exceptShare.Flag("export", "With --reset-offsets: show the new offsets as CSV, for --from-file.")
	o.toOffset = exceptShare.Number("Long", "to-offset", "offset", "Reset to this offset.", "")
	o.fromFile = p.Text("from-file", "path to CSV file", "Reset to the offsets in a file, or with - in standard input: "+
		"[GROUP,]TOPIC,PARTITION,OFFSET. The offset none deletes the current one.")
	o.toDatetime = p.Text("to-datetime", "datetime", "Reset to this time, such as 2026-12-24T14:00:00+01:00. "+
		"Without a zone it is in UTC.")
	o.byDuration = exceptShare.Text("by-duration", "duration", "Reset to this long before now: PnDTnHnMnS.")
	o.toEarliest = p.Flag("to-earliest", "Reset to the first offset.")
	o.toLatest = p.Flag("to-latest", "Reset to the log end offset.")
	o.toCurrent = exceptShare.Flag("to-current", "Keep the current offset, or use the end if there is none.")
	o.shiftBy = exceptShare.Number("Long", "shift-by", "number-of-offsets",
		"Move forward by this much, or back if negative.", "")
}

// scenarios returns the mutually exclusive options that select the reset target.
func (o *groupsOptions) scenarios() []*cli.Option {
	return []*cli.Option{o.toOffset, o.toDatetime, o.byDuration, o.toEarliest, o.toLatest, o.toCurrent, o.shiftBy,
		o.fromFile}
}
