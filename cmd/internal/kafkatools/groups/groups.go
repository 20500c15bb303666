// Package groups holds kafka-consumer-groups, kafka-share-groups, kafka-streams-groups, kafka-groups and
// kafka-streams-application-reset. The first three are one command with three types of group.
//
// A reset first computes a plan, which is a new offset for each partition. Its scenario is the option that determines
// these offsets, such as --to-earliest. A parameter named withLeaders holds partitions whose Leader field is set, as
// ListOffsets requires. The keys of an offsetMap never have it set.
//
// Lists are printed in the order of Kafka's tools, which is often the iteration order of a Java HashMap. Functions
// whose names begin with "explain" print advice that Kafka's tools do not print.
package groups

import (
	"context"
	"errors"
	"fmt"
	"math"
	"regexp/syntax"

	"tidemark/cmd/internal/cli"
)

// Kafka's ConsumerGroupCommand, ShareGroupCommand and StreamsGroupCommand.
var (
	Tool        = consumerGroups.tool()
	ShareTool   = shareGroups.tool()
	StreamsTool = streamsGroups.tool()
)

// groupType is the type of the groups that a tool manages, as its messages call it.
type groupType string

const (
	consumerGroups groupType = "consumer"
	shareGroups    groupType = "share"
	streamsGroups  groupType = "streams"
)

func (t groupType) tool() cli.Tool {
	return cli.Tool{
		Name:    "kafka-" + string(t) + "-groups",
		Short:   "List, describe or delete " + string(t) + " groups, reset their offsets",
		Run:     cli.WithEscapedOutput(t.run),
		Options: func() *cli.Parser { return &newGroupsOptions(t).parser },
	}
}

// pick returns the argument that corresponds to this group type. The three tools word many messages differently.
func (t groupType) pick(consumer, share, streams string) string {
	switch t {
	case shareGroups:
		return share
	case streamsGroups:
		return streams
	}
	return consumer
}

func (t groupType) intro() string {
	return "This tool helps to " + t.pick(
		"list all consumer groups, describe a consumer group, delete consumer group info, or reset consumer group offsets.",
		"list, describe, reset and delete share groups.", "list, or describe streams groups.")
}

const consumerGroupsLogger = "org.apache.kafka.tools.OffsetsUtils"

// groupsCommand is one run of the tool.
type groupsCommand struct {
	*groupsOptions
	client
	target     resetTarget
	errorCount int // errors printed so far
}

func (t groupType) run(ctx context.Context, env *cli.Env, args []string) int {
	c := &groupsCommand{groupsOptions: newGroupsOptions(t), client: client{env: env}}
	err := c.parser.ParseWithDefaults(c.env, args)
	if err == nil {
		err = c.checkAvailable()
	}
	if err == nil {
		err = c.check()
	}
	if err == nil {
		err = c.finish(c.act(ctx))
	}
	if err == nil && c.changes() && c.errorCount > 0 { // Kafka's tools exit with 0
		err = &cli.Exit{Code: 1}
	}
	return c.parser.Finish(env, err, func(f *cli.Failure) {
		if t == streamsGroups {
			fmt.Fprintln(env.Stderr, f.Message)
		} else {
			env.PrintUncaught(f)
		}
	})
}

// changes reports whether the action changes groups, or previews a change.
func (c *groupsCommand) changes() bool { return countGiven(c.reset, c.delete, c.deleteOffsets) > 0 }

// finish reports a failure as Kafka does: on standard output, and with an exit status only for streams groups. For
// invalid arguments it prints the usage.
func (c *groupsCommand) finish(err error) error {
	var exit *cli.Exit
	var usage *cli.UsageError
	var option *cli.OptionError
	if err == nil || errors.As(err, &exit) || errors.As(err, &usage) {
		return err
	}
	f := cli.AsFailure(err)
	if f.Class == cli.BadArgument("").Class || c.groupType == streamsGroups && errors.As(err, &option) {
		return cli.Usagef("%s", f.Message)
	}
	c.printError("Executing "+string(c.groupType)+" group command failed due to "+f.Message, f)
	if c.groupType == streamsGroups {
		return &cli.Exit{Code: 1}
	}
	return nil
}

// printError prints an error and its cause, if it has one. The error makes a change fail.
func (c *groupsCommand) printError(message string, f *cli.Failure) {
	c.printErrorIf(true, message, f)
}

// printErrorIf is like printError, but counts the error only if failed is set. Kafka's tools also report an error if
// something that they should delete is already gone.
func (c *groupsCommand) printErrorIf(failed bool, message string, f *cli.Failure) {
	if failed {
		c.errorCount++
	}
	out := c.env.Stdout
	if c.export.Has() { // standard output must remain a valid plan
		out = c.env.Stderr
	}
	fmt.Fprintln(out, "\nError: "+message)
	if f != nil {
		fmt.Fprint(c.env.Stderr, f.Trace())
	}
}

// runtimeFailure wraps a failure as Java does where a checked exception cannot be thrown.
func runtimeFailure(err error) error {
	cause := cli.AsFailure(err)
	if cause == nil {
		return nil
	}
	return &cli.Failure{Class: classRuntime, Message: cause.String(), Cause: cause}
}

func (c *groupsCommand) act(ctx context.Context) error {
	if c.validateRegex.Has() {
		return c.checkRegex()
	}
	if err := c.connect(); err != nil {
		return err
	}
	defer c.admin.Close()
	switch {
	case c.list.Has():
		return c.listGroups(ctx)
	case c.describe.Has():
		return c.describeGroups(ctx)
	case c.delete.Has():
		return c.deleteGroups(ctx)
	case c.reset.Has() && c.groupType == shareGroups:
		return c.resetShare(ctx)
	case c.reset.Has():
		return c.resetOffsets(ctx)
	case c.groupType == shareGroups:
		return c.deleteShareOffsets(ctx)
	default:
		return c.deleteGroupOffsets(ctx)
	}
}

func (c *groupsCommand) checkRegex() error {
	text, err := c.validateRegex.Value()
	if err != nil {
		return err
	}
	var bad *syntax.Error
	if _, err := syntax.Parse(text, syntax.Perl); errors.As(err, &bad) {
		fmt.Fprintf(c.env.Stdout, "The regular expression `%s` is invalid: %s.\n", text, bad.Code)
		return nil
	}
	fmt.Fprintf(c.env.Stdout, "The regular expression `%s` is valid.\n", text)
	return nil
}

func (c *groupsCommand) connect() error {
	for _, number := range []*cli.Option{c.toOffset, c.shiftBy, c.timeout} {
		if _, err := number.Int(); err != nil {
			return err
		}
	}
	settings := cli.Properties{}
	if c.commandConfig.Has() {
		file, err := c.commandConfig.Value()
		if err != nil {
			return err
		}
		if settings, err = c.env.ClientSettings(file); err != nil {
			return runtimeFailure(err)
		}
		c.configName = c.commandConfig.GivenFile()
	}
	brokers, err := c.bootstrap.Value()
	if err != nil {
		return err
	}
	timeout, err := c.timeout.Int()
	if err != nil {
		return err
	}
	settings["bootstrap.servers"] = brokers
	settings["default.api.timeout.ms"] = fmt.Sprint(min(max(timeout, 0), math.MaxInt32))
	c.settings = settings
	c.needsAllOffsets = c.changes()
	c.admin, err = cli.NewAdmin(c.env, settings)
	return err
}
