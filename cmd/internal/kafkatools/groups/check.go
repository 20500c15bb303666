package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
)

const noExecuteWarning = "WARN: No action will be performed as the --execute option is missing. In version 5.0, " +
	"this command will require either --dry-run or --execute to be specified. You should add the --dry-run option " +
	"explicitly if you are scripting this command and want to keep the current default behavior without prompting."

// countGiven counts the options that are on the command line.
func countGiven(options ...*cli.Option) (n int) {
	for _, o := range options {
		if o.Has() {
			n++
		}
	}
	return n
}

// check rejects invalid combinations of options. The three tools have different rules and messages.
func (c *groupsCommand) check() error {
	if err := c.parser.HelpOrVersion(c.env, c.groupType.intro()); err != nil {
		return err
	}
	if !c.validateRegex.Has() {
		if err := cli.Require(c.bootstrap); err != nil {
			return err
		}
	}
	for _, check := range []func() error{c.checkDescribe, c.checkDelete, c.checkDeleteOffsets, c.checkReset,
		c.checkStreams, c.checkScope} {
		if err := check(); err != nil {
			return err
		}
	}
	if countGiven(c.list, c.describe, c.delete, c.reset, c.deleteOffsets, c.validateRegex) == 1 {
		return nil
	}
	return cli.Usagef("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, %s",
		c.groupType.pick("--delete-offsets, --validate-regex", "--delete-offsets.", "or --delete-offsets."))
}

// checkAvailable rejects options that belong to another action.
func (c *groupsCommand) checkAvailable() error {
	var names []string
	options := []*cli.Option{c.members, c.offsets, c.state, c.verbose, c.kind} // in the order of Kafka's message
	if c.groupType == streamsGroups {
		options[1], options[2] = c.state, c.offsets
	}
	for _, o := range options {
		available := c.describe.Has()
		switch o {
		case c.state:
			available = available || c.list.Has()
		case c.kind:
			available = c.list.Has()
		}
		if o.Has() && !available {
			names = append(names, o.Name)
		}
	}
	if names == nil {
		return nil
	}
	return cli.Fail("joptsimple.UnavailableOptionException",
		"Option(s) [%s] are unavailable given other options on the command line", strings.Join(names, ", "))
}

func (c *groupsCommand) checkGroups(action *cli.Option) error {
	switch {
	case c.group.Has() || c.allGroups.Has():
		return nil
	case c.groupType == consumerGroups:
		return cli.Usagef("Option %s takes one of these options: [group], [all-groups]", action)
	case c.groupType == shareGroups && action == c.delete:
		return cli.Usagef("Option [delete] takes the options [group] or [all-groups]")
	}
	return cli.Usagef("Option %s takes one of these options: [all-groups], [group]", action)
}

func (c *groupsCommand) checkDescribe() error {
	if !c.describe.Has() {
		return nil
	}
	if err := c.checkGroups(c.describe); err != nil {
		return err
	}
	if countGiven(c.members, c.offsets, c.state) > 1 {
		return cli.Usagef("Option [describe] takes at most one of these options: [members], [offsets], [state]")
	}
	if len(c.state.Values()) > 0 {
		return cli.Usagef("Option [describe] does not take a value for [state]")
	}
	return nil
}

func (c *groupsCommand) checkDelete() error {
	if !c.delete.Has() {
		return nil
	}
	switch err := c.checkGroups(c.delete); {
	case err != nil:
		return err
	case c.groupType == shareGroups && c.group.Has() && c.allGroups.Has():
		return cli.Usagef("Option [delete] takes either [group] or [all-groups], not both.")
	case c.topic.Has() || c.groupType == streamsGroups && c.allTopics.Has():
		return cli.Usagef("%s", c.groupType.pick(
			"The consumer does not support topic-specific offset deletion from a consumer group.",
			"Option [delete] does not take the option: [topic]",
			"Kafka Streams does not support topic-specific offset deletion from a streams group."))
	}
	return nil
}

func (c *groupsCommand) checkDeleteOffsets() error {
	streams := c.groupType == streamsGroups
	hasTopics := c.topic.Has() || streams && c.allTopics.Has()
	switch {
	case !c.deleteOffsets.Has():
	case !c.group.Has() || !hasTopics:
		return cli.Usagef("Option [delete-offsets] takes the %s", c.groupType.pick("following options: [topic], [group]",
			"following options: [group], [topic]", "[group] and one of these options: [all-input-topics], [input-topic]"))
	case streams && len(c.group.Values()) > 1:
		return cli.Usagef("Option [delete-offsets] supports only one [group] at a time, but found: [%s]",
			strings.Join(c.group.Values(), ", "))
	}
	return nil
}

// checkReset checks the options of --reset-offsets. At most one scenario is allowed. Only kafka-consumer-groups accepts
// a reset with neither --dry-run nor --execute, and treats it as a dry run.
func (c *groupsCommand) checkReset() error {
	const takes = "Option [reset-offsets] takes "
	switch modes := countGiven(c.dryRun, c.execute); {
	case !c.reset.Has():
		return nil
	case modes == 2:
		return cli.Usagef("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
	case modes == 0 && c.groupType == consumerGroups:
		fmt.Fprintln(c.env.Stderr, noExecuteWarning)
	case modes == 0:
		return cli.Usagef(takes + "the option: [execute] or [dry-run]")
	}
	switch {
	case c.groupType != shareGroups:
	case !c.group.Has():
		return cli.Usagef(takes + "the option: [group]")
	case countGiven(c.topic, c.allTopics, c.fromFile) == 0:
		return cli.Usagef(takes + "one of these options: [all-topics], [topic]")
	case countGiven(c.scenarios()...) == 0:
		return cli.Usagef(takes + "one of these options: [to-datetime], [to-earliest], [to-latest]")
	}
	err := c.checkGroups(c.reset)
	for _, used := range c.scenarios() {
		others := slices.DeleteFunc(c.scenarios(), func(o *cli.Option) bool { return o == used })
		err = cmp.Or(err, cli.Forbid(used, others...))
	}
	return err
}

func (c *groupsCommand) checkStreams() error {
	switch deleteAll := c.allInternalTopics.Has(); {
	case c.groupType != streamsGroups:
		return nil
	case deleteAll && countGiven(c.reset, c.delete) == 0:
		return cli.Usagef("Option [delete-all-internal-topics] takes one of these options: [delete], [reset-offsets]")
	case deleteAll && c.reset.Has() && !c.execute.Has():
		return cli.Usagef("Option [delete-all-internal-topics] takes [execute] when [reset-offsets] is used.")
	case !deleteAll && c.internalTopic.Has() && countGiven(c.reset, c.execute) < 2:
		return cli.Usagef("Option [delete-internal-topic] takes [reset-offsets] when [execute] is used.")
	case countGiven(c.dryRun, c.execute) > 0 && !c.reset.Has():
		return cli.Usagef("Only Option [reset-offsets] accepts [execute] or [dry-run]")
	}
	return cli.Forbid(c.list, c.members, c.offsets)
}

func (c *groupsCommand) checkScope() error {
	return cmp.Or(cli.Forbid(c.group, c.allGroups), cli.Forbid(c.group, c.list), cli.Forbid(c.topic, c.list, c.describe))
}
