// Package topics implements kafka-topics, which lists, describes, creates, changes and deletes topics.
package topics

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human/shell"
)

// Tool is Kafka's TopicCommand: create, delete, alter, describe and list topics.
var Tool = cli.Tool{
	Name:    "kafka-topics",
	Short:   "Create, delete, describe, list or extend topics",
	Run:     runTopics,
	Options: func() *cli.Parser { return &newTopicsOptions().parser },
}

const (
	topicsIntro     = "This tool helps to create, delete, describe, or change a topic."
	topicsShort     = "Create, delete, describe, or change a topic."
	topicConfigHint = " (To alter topic configurations, the kafka-configs tool can be used.)"
	topicsLogger    = "org.apache.kafka.tools.TopicCommand"
)

type topicsOptions struct {
	parser                                            cli.Parser
	bootstrap, commandConfig                          *cli.Option
	list, create, delete, alter, describe             *cli.Option
	topic, topicID, config, deleteConfig              *cli.Option
	partitions, replicationFactor, replicaAssignment  *cli.Option
	underReplicated, unavailable, underMinISR, atMin  *cli.Option
	overrides, ifExists, ifNotExists, excludeInternal *cli.Option
	partitionSizeLimit                                *cli.Option
}

func newTopicsOptions() *topicsOptions {
	o := &topicsOptions{}
	p := &o.parser
	p.AddHelp()
	o.bootstrap = p.Text("bootstrap-server", "server to connect to", "REQUIRED: Brokers to connect to.")
	o.commandConfig = p.Text("command-config", "command config property file", "File with settings for the client.")
	o.list = p.Flag("list", "Show the names of topics.")
	o.create = p.Flag("create", "Create a topic.")
	o.delete = p.Flag("delete", "Delete topics.")
	o.alter = p.Flag("alter", "Add partitions to topics."+topicConfigHint)
	o.describe = p.Flag("describe", "Show topics and their partitions.")
	o.topic = p.Text("topic", "topic",
		"The topic. Except with --create, it may be a regular expression.")
	o.topicID = p.Text("topic-id", "topic-id", "The id of the topic to describe.")
	o.config = p.Text("config", "name=value", "A setting of the topic to create. Settings are:"+
		cli.NameList(cli.TopicConfigNames)+"Only with --create."+topicConfigHint)
	o.deleteConfig = p.Text("delete-config", "name", "Ignored since Kafka 4.0.")
	o.partitions = p.Number("Integer", "partitions", "# of partitions",
		"The number of partitions. With --create, it defaults to the cluster's setting. More partitions "+
			"change which keys go to which partition.", "")
	o.replicationFactor = p.Number("Integer", "replication-factor", "replication factor",
		"The number of replicas of each partition. Defaults to the cluster's setting.", "")
	o.replicaAssignment = p.Text("replica-assignment", "broker_id_for_part1_replica1 : broker_id_for_part1_replica2 , "+
		"broker_id_for_part2_replica1 : broker_id_for_part2_replica2 , ...", "Assign each partition to these brokers.")
	o.addFilters(p)
	return o
}

func (o *topicsOptions) addFilters(p *cli.Parser) {
	o.underReplicated = p.Flag("under-replicated-partitions", "With --describe: only partitions with a lagging replica.")
	o.unavailable = p.Flag("unavailable-partitions", "With --describe: only partitions without a live leader.")
	o.underMinISR = p.Flag("under-min-isr-partitions",
		"With --describe: only partitions with fewer in-sync replicas than the configured minimum.")
	o.atMin = p.Flag("at-min-isr-partitions",
		"With --describe: only partitions with exactly the configured minimum of in-sync replicas.")
	o.overrides = p.Flag("topics-with-overrides", "With --describe: only topics with settings of their own.")
	o.ifExists = p.Flag("if-exists", "With --alter, --delete or --describe: succeed if the topic does not exist.")
	o.ifNotExists = p.Flag("if-not-exists", "With --create: succeed if the topic already exists.")
	o.excludeInternal = p.Flag("exclude-internal", "With --list or --describe: omit internal topics.")
	o.partitionSizeLimit = p.Number("Integer", "partition-size-limit-per-response",
		"maximum number of partitions per response", "How many partitions to ask for at once.", "")
}

func (o *topicsOptions) actions() []*cli.Option {
	return []*cli.Option{o.alter, o.create, o.describe, o.list, o.delete}
}

func runTopics(ctx context.Context, env *cli.Env, args []string) int {
	o := newTopicsOptions()
	command := &topicsCommand{env: env, topicsOptions: o}
	err := command.prepare(args)
	if err == nil {
		defer command.admin.Close()
		return command.finish(command.act(ctx))
	}
	status := o.parser.Finish(env, err, env.PrintFailure)
	if status != 0 && o.alter.Has() && o.replicationFactor.Has() {
		env.Advise("--alter cannot change the replication factor; use: %s", o.setFactorCommand())
	}
	return status
}

// setFactorCommand returns the command that does what --alter --replication-factor asks for.
func (o *topicsOptions) setFactorCommand() shell.Command {
	value := func(option *cli.Option, placeholder string) string {
		if text, err := option.Value(); err == nil && text != "" {
			return text
		}
		return placeholder
	}
	command := shell.Tidemark("cluster set-replication-factor "+shell.Quote(value(o.replicationFactor, "FACTOR"))).
		Flag("--topic", value(o.topic, "TOPIC")).Flag("--bootstrap-server", value(o.bootstrap, "HOST:PORT"))
	if o.commandConfig.Has() {
		return command.Flag("--command-config", value(o.commandConfig, "FILE"))
	}
	return command
}

// topicsCommand is one run of the tool.
type topicsCommand struct {
	*topicsOptions
	env   *cli.Env
	admin *cli.Admin
}

// finish prints an action's error and returns the exit status.
func (c *topicsCommand) finish(err error) int {
	if err == nil {
		return 0
	}
	f := cli.AsFailure(err)
	fmt.Fprintln(c.env.Stdout, "Error while executing topic command : "+f.Message)
	c.env.Log("ERROR", topicsLogger, f.Trace())
	return 1
}

func (c *topicsCommand) prepare(args []string) error {
	if err := c.parser.ParseWithDefaults(c.env, args); err != nil {
		return err
	}
	if len(args) == 0 {
		return cli.Usagef(topicsShort)
	}
	if err := c.parser.HelpOrVersion(c.env, topicsIntro); err != nil {
		return err
	}
	if given := slices.DeleteFunc(c.actions(), func(o *cli.Option) bool { return !o.Has() }); len(given) != 1 {
		return cli.Usagef("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	if c.deleteConfig.Has() {
		fmt.Fprintln(c.env.Stderr, "delete-config option is no longer supported and deprecated since version 4.0. "+
			"The config will be fully removed in future releases.")
	}
	if err := c.checkRequired(); err != nil {
		return err
	}
	if err := c.checkInvalid(); err != nil {
		return err
	}
	return c.connect()
}

func (c *topicsCommand) connect() error {
	settings, err := c.commandConfig.ClientSettings(c.env)
	if err != nil {
		return err
	}
	brokers, err := c.bootstrap.Value()
	if err != nil {
		return err
	}
	settings["bootstrap.servers"] = brokers
	c.admin, err = cli.NewAdmin(c.env, settings)
	return err
}

func (o *topicsOptions) checkRequired() error {
	if !o.bootstrap.Has() {
		return cli.BadArgument("--bootstrap-server must be specified")
	}
	if o.describe.Has() && o.ifExists.Has() && !o.topic.Has() && !o.topicID.Has() {
		return cli.Usagef("--topic or --topic-id is required to describe a topic")
	}
	if !o.list.Has() && !o.describe.Has() {
		if err := cli.Require(o.topic); err != nil {
			return err
		}
	}
	if !o.alter.Has() {
		return nil
	}
	if o.config.Has() {
		return cli.Usagef("Option combination \"[%s, %s]\" can't be used with option \"%s\"%s",
			o.bootstrap, o.config, o.alter, topicConfigHint)
	}
	return cli.Require(o.partitions)
}

// checkInvalid rejects options that do not apply to the action.
func (o *topicsOptions) checkInvalid() error {
	rules := []struct {
		used    *cli.Option
		allowed []*cli.Option // actions that accept the option
		not     []*cli.Option // conflicting options
	}{
		{o.config, []*cli.Option{o.alter, o.create}, nil},
		{o.partitions, []*cli.Option{o.alter, o.create}, nil},
		{o.replicationFactor, []*cli.Option{o.create}, nil},
		{o.replicaAssignment, []*cli.Option{o.alter, o.create}, o.notWithAssignment()},
		{o.underReplicated, []*cli.Option{o.describe}, []*cli.Option{o.overrides}},
		{o.underMinISR, []*cli.Option{o.describe}, []*cli.Option{o.overrides}},
		{o.atMin, []*cli.Option{o.describe}, []*cli.Option{o.overrides}},
		{o.unavailable, []*cli.Option{o.describe}, []*cli.Option{o.overrides}},
		{o.overrides, []*cli.Option{o.describe}, nil},
		{o.ifExists, []*cli.Option{o.alter, o.delete, o.describe}, nil},
		{o.ifNotExists, []*cli.Option{o.create}, nil},
		{o.excludeInternal, []*cli.Option{o.list, o.describe}, nil},
	}
	for _, r := range rules {
		others := slices.DeleteFunc(o.actions(), func(a *cli.Option) bool { return slices.Contains(r.allowed, a) })
		if err := cli.Forbid(r.used, append(others, r.not...)...); err != nil {
			return err
		}
	}
	return nil
}

func (o *topicsOptions) notWithAssignment() []*cli.Option {
	if o.create.Has() {
		return []*cli.Option{o.partitions, o.replicationFactor}
	}
	return nil
}

func (c *topicsCommand) act(ctx context.Context) error {
	switch {
	case c.create.Has():
		return c.createTopic(ctx)
	case c.alter.Has():
		return c.alterTopics(ctx)
	case c.list.Has():
		return c.listTopics(ctx)
	case c.describe.Has():
		return c.describeTopics(ctx)
	}
	return c.deleteTopics(ctx)
}

// matchingTopics returns the sorted topics that match --topic, or all topics without that option. If mustExist is set,
// it fails when --topic matches nothing. As in Kafka, --describe accepts an empty one.
func (c *topicsCommand) matchingTopics(ctx context.Context, mustExist bool) ([]string, error) {
	names, err := c.admin.TopicNames(ctx, c.excludeInternal.Has())
	if err != nil || !c.topic.Has() {
		return names, err
	}
	text, err := c.topic.Value()
	if err != nil {
		return nil, err
	}
	pattern, err := cli.ParseTopicPattern(text)
	if err != nil {
		return nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !pattern.Match(name) })
	if mustExist && len(names) == 0 && (text != "" || !c.describe.Has()) {
		c.admin.SuggestTopic(ctx, text)
		return nil, cli.BadArgument("Topic '%s' does not exist as expected", text)
	}
	return names, nil
}

func (c *topicsCommand) listTopics(ctx context.Context) error {
	names, err := c.matchingTopics(ctx, false)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.env.Stdout, strings.Join(names, "\n"))
	return err
}
