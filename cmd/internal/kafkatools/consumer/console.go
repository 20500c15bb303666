// Package consumer holds kafka-console-consumer, kafka-consumer-perf-test and kafka-verifiable-consumer, and the same
// three for share groups.
package consumer

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/lists"
)

// kafka-console-consumer without --group joins a group only if a config requires one, so it usually needs no group ACL.

// ConsoleTool is Kafka's ConsoleConsumer, which prints the records of topics.
var ConsoleTool = cli.Tool{
	Name:  "kafka-console-consumer",
	Short: "Show records of topics",
	Run: func(ctx context.Context, env *cli.Env, args []string) int {
		return newConsumerOptions().run(ctx, env, args)
	},
	Options: func() *cli.Parser { return &newConsumerOptions().parser },
}

const (
	consumerIntro    = "This tool helps to read data from Kafka topics and outputs it to standard output."
	formatterPackage = "org.apache.kafka.tools.consumer."
	fromEarliest     = -2
	fromLatest       = -1
)

type consumerOptions struct {
	parser                                      cli.Parser
	topic, include, partition, offset           *cli.Option
	consumerProperty, commandProperty           *cli.Option
	consumerConfig, commandConfig               *cli.Option
	formatter, property, formatterProperty      *cli.Option
	formatterConfig, fromBeginning, maxMessages *cli.Option
	timeout, skipOnError, bootstrap             *cli.Option
	keyDeserializer, valueDeserializer, systest *cli.Option
	isolation, group                            *cli.Option
	oldConfigName                               string // the deprecated name of --command-config
	share                                       bool   // only the share consumer has the options below
	reject, release                             *cli.Option
}

const formatterPropertyHelp = "Setting of the formatter, as key=value:\n" +
	" print.timestamp=true|false\n print.key=true|false\n print.offset=true|false\n print.epoch=true|false\n" +
	" print.delivery=true|false\n" +
	" print.partition=true|false\n print.headers=true|false\n print.value=true|false\n key.separator=<key.separator>\n" +
	" line.separator=<line.separator>\n headers.separator=<headers.separator>\n null.literal=<null.literal>\n" +
	" key.deserializer=<key.deserializer>\n value.deserializer=<value.deserializer>\n" +
	" headers.deserializer=<headers.deserializer>\n" +
	"What starts with the name of a deserializer and a dot is a setting of that deserializer."

func newConsumerOptions() *consumerOptions {
	o := &consumerOptions{}
	p := &o.parser
	o.addCommon("consumer.config", "Long")
	o.addPosition(p)
	o.skipOnError = p.Flag("skip-message-on-error", "Skip records that cannot be formatted instead of exiting.")
	o.group = p.Text("group", "consumer group id", "The consumer group to join.")
	return o
}

// addCommon declares the options of both console consumers.
func (o *consumerOptions) addCommon(oldConfigName, timeoutType string) {
	p := &o.parser
	p.AddHelp()
	o.oldConfigName = oldConfigName
	o.topic = p.Text("topic", "topic", "The topic to read.")
	o.consumerProperty = p.Text("consumer-property", "consumer_prop", "(DEPRECATED) The same as --command-property.")
	o.commandProperty = p.Text("command-property", "consumer_prop", "Setting of the consumer, as key=value.")
	o.consumerConfig = p.Text(oldConfigName, "config file", "(DEPRECATED) The same as --command-config.")
	o.commandConfig = p.Text("command-config", "config file",
		"File with settings of the consumer; [command-property] overrides it.")
	o.addFormatting(p)
	o.maxMessages = p.Number("Integer", "max-messages", "num_messages", "How many records to show; all by default.", "")
	o.timeout = p.Number(timeoutType, "timeout-ms", "timeout_ms", "Exit if no record arrives within this time.", "")
	o.bootstrap = p.Text("bootstrap-server", "server to connect to", "REQUIRED: Brokers to connect to.")
	o.systest = p.Flag("enable-systest-events", "Print a line when the tool exits.")
}

// addPosition declares the options that choose the records.
func (o *consumerOptions) addPosition(p *cli.Parser) {
	o.include = p.Text("include", "Java regex (String)", "Regular expression for the topics to read.")
	o.partition = p.Number("Integer", "partition", "partition",
		"The partition to read, from its end unless --offset says otherwise.", "")
	o.offset = p.Text("offset", "consume offset", "The offset to start at, or 'earliest' or 'latest'.")
	o.offset.Default = "latest"
	o.fromBeginning = p.Flag("from-beginning", "Start at the first record if the group has no offset yet.")
	o.isolation = p.Text("isolation-level", "",
		"read_committed hides aborted and open transactions; read_uncommitted shows them.")
	o.isolation.Default = "read_uncommitted"
}

func (o *consumerOptions) addFormatting(p *cli.Parser) {
	o.formatter = p.Text("formatter", "class", "Class that formats the records.")
	o.formatter.Default = formatterPackage + "DefaultMessageFormatter"
	o.property = p.Text("property", "prop", "(DEPRECATED) The same as --formatter-property.")
	o.formatterProperty = p.Text("formatter-property", "prop", formatterPropertyHelp)
	o.formatterConfig = p.Text("formatter-config", "config file",
		"File with settings of the formatter; [formatter-property] overrides it.")
	o.keyDeserializer = p.Text("key-deserializer", "deserializer for keys", "Class that reads the keys.")
	o.valueDeserializer = p.Text("value-deserializer", "deserializer for values", "Class that reads the values.")
}

// consumeConfig holds the parsed command line.
type consumeConfig struct {
	topic, include string // only one is set
	partition      int32  // -1 for all partitions
	offset         int64  // start offset, or fromEarliest or fromLatest
	maxMessages    int64  // -1 for no limit
	timeoutMs      int64  // math.MaxInt64 for no limit
	group          string // empty if no group was given
	settings       cli.Properties
	format         formatter
	skipOnError    bool
	systest        bool          // print "shutdown_complete" at exit, for Kafka's system tests
	acknowledge    kgo.AckStatus // how the console share consumer acknowledges records; 0 for other tools
}

func (o *consumerOptions) run(ctx context.Context, env *cli.Env, args []string) int {
	ctx, interrupted := cli.Interruptible(ctx)
	signal.Ignore(syscall.SIGPIPE) // report a closed output as Kafka's tool does
	c, err := o.read(env, args)
	if err != nil {
		return o.parser.Finish(env, err, func(f *cli.Failure) {
			fmt.Fprint(env.Stderr, "Exception in thread \"main\" "+f.Trace())
		})
	}
	return interrupted(consume(ctx, env, c))
}

// read parses the command line. A Failure represents an exception that Kafka's tool does not catch.
func (o *consumerOptions) read(env *cli.Env, args []string) (c consumeConfig, err error) {
	if err := o.parser.ParseWithDefaults(env, args); err != nil {
		return c, cli.Usagef("%s", err)
	}
	intro, check := consumerIntro, o.checkRequired
	c.acknowledge = o.acknowledgement()
	if o.share {
		intro, check = shareConsumerIntro, o.checkShare
	}
	if err := o.parser.HelpOrVersion(env, intro); err != nil {
		return c, err
	}
	if err := check(); err != nil {
		return c, err
	}
	if err := o.replaceDeprecated(env); err != nil {
		return c, err
	}
	if err := o.readSettings(env, &c); err != nil {
		return c, err
	}
	c.partition = -1
	if o.partition.Has() {
		n, err := o.partition.Int()
		if err != nil {
			return c, err
		}
		c.partition = int32(n)
	}
	if c.offset, err = o.startOffset(); err != nil {
		return c, err
	}
	env.CheckNotTimestamp("--offset", c.offset, "an offset")
	if c.timeoutMs, err = o.timeoutMs(); err != nil {
		return c, err
	}
	if c.format, err = o.newFormatter(env); err != nil {
		return c, err
	}
	return c, o.readRest(&c)
}

func (o *consumerOptions) readRest(c *consumeConfig) (err error) {
	c.maxMessages = -1
	if o.maxMessages.Has() {
		if c.maxMessages, err = o.maxMessages.Int(); err != nil {
			return err
		}
	}
	if c.topic, err = o.topic.Value(); err != nil {
		return err
	}
	if c.include, err = o.include.Value(); err != nil {
		return err
	}
	c.skipOnError = o.skipOnError.Has()
	c.systest = o.systest.Has()
	return nil
}

func (o *consumerOptions) checkRequired() error {
	if o.topic.Has() == o.include.Has() {
		return cli.Usagef("Exactly one of the following arguments is required: %s, %s", o.topic, o.include)
	}
	if !o.partition.Has() {
		if o.offset.Has() {
			return cli.Usagef("The partition is required when offset is specified.")
		}
		return cli.Require(o.bootstrap)
	}
	if _, err := o.partition.Int(); err != nil {
		return err
	}
	if !o.topic.Has() {
		return cli.Usagef("The topic is required when partition is specified.")
	}
	if o.fromBeginning.Has() && o.offset.Has() {
		return cli.Usagef("Options from-beginning and offset cannot be specified together.")
	}
	return cli.Require(o.bootstrap)
}

// replaceDeprecated warns about each deprecated option that was given, and uses its value for the option that succeeds
// it. Giving both is an error.
func (o *consumerOptions) replaceDeprecated(env *cli.Env) error {
	pairs := []struct{ old, successor **cli.Option }{
		{&o.consumerProperty, &o.commandProperty}, {&o.consumerConfig, &o.commandConfig},
	}
	for _, pair := range pairs {
		if (*pair.old).Has() && (*pair.successor).Has() {
			return cli.Usagef("Options --%s and --%s cannot be specified together.", (*pair.old).Name, (*pair.successor).Name)
		}
	}
	for _, pair := range pairs {
		if (*pair.old).Has() {
			warnDeprecated(env, *pair.old, *pair.successor)
			*pair.successor = *pair.old
		}
	}
	return nil
}

func warnDeprecated(env *cli.Env, old, successor *cli.Option) {
	fmt.Fprintf(env.Stdout, "Option --%s is deprecated and will be removed in a future version. Use --%s instead.\n",
		old.Name, successor.Name)
}

// readSettings sets c.settings and c.group. --command-property overrides the settings file. If no group was given, the
// share consumer uses a fixed group id. The other consumer gets a random one, and by default commits no offsets.
func (o *consumerOptions) readSettings(env *cli.Env, c *consumeConfig) (err error) {
	p, err := o.commandConfig.ClientSettings(env)
	if err != nil {
		return err
	}
	extra := cli.KeyValues(o.commandProperty.Values())
	if c.group, err = o.groupID(p, extra); err != nil {
		return err
	}
	p.Merge(extra)
	if p["bootstrap.servers"], err = o.bootstrap.Value(); err != nil {
		return err
	}
	c.settings = p
	if o.share {
		if _, given := p["group.id"]; !given && !o.group.Has() {
			c.group = shareConsumerName
		}
		p["group.id"] = c.group
		p["client.id"] = p.Get("client.id", shareConsumerName)
		return nil
	}
	if err := o.setOffsetReset(env, p); err != nil {
		return err
	}
	p["client.id"] = p.Get("client.id", "console-consumer")
	if err := cli.MergeOption(p, "isolation.level", o.isolation); err != nil {
		return err
	}
	p["group.id"] = c.group
	if c.group == "" {
		p["group.id"] = "console-consumer-" + strconv.Itoa(rand.IntN(100000))
		p["enable.auto.commit"] = p.Get("enable.auto.commit", "false")
	}
	return nil
}

// groupID returns the group id from --group, the settings file or --command-property, or "" if there is none. If
// several of them specify it, they must agree.
func (o *consumerOptions) groupID(file, extra cli.Properties) (string, error) {
	var groups []string
	if o.group.Has() {
		group, err := o.group.Value()
		if err != nil {
			return "", err
		}
		groups = append(groups, group)
	}
	for _, p := range []cli.Properties{file, extra} {
		if group, ok := p["group.id"]; ok {
			groups = append(groups, group)
		}
	}
	groups = lists.Distinct(groups)
	if len(groups) > 1 {
		cli.HashOrder(groups, 0, func(s string) string { return s })
		return "", cli.Usagef("The group ids provided in different places (directly using '--group', via "+
			"'--consumer-property', or via '--%s') do not match. Detected group ids: '%s'",
			o.oldConfigName, strings.Join(groups, "', '"))
	}
	if len(groups) == 1 && o.partition.Has() {
		return "", cli.Usagef("Options group and partition cannot be specified together.")
	}
	return strings.Join(groups, ""), nil
}

func (o *consumerOptions) setOffsetReset(env *cli.Env, p cli.Properties) error {
	given, ok := p["auto.offset.reset"]
	switch {
	case ok && o.fromBeginning.Has() && given != "earliest":
		fmt.Fprintf(env.Stderr, "Can't simultaneously specify --from-beginning and 'auto.offset.reset=%s', please remove "+
			"one option\n", given)
		return &cli.Exit{Code: 1}
	case ok:
	case o.fromBeginning.Has():
		p["auto.offset.reset"] = "earliest"
	default:
		p["auto.offset.reset"] = "latest"
	}
	return nil
}

func (o *consumerOptions) startOffset() (int64, error) {
	if !o.offset.Has() {
		if o.fromBeginning.Has() {
			return fromEarliest, nil
		}
		return fromLatest, nil
	}
	text, err := o.offset.Value()
	if err != nil {
		return 0, err
	}
	switch strings.ToLower(text) {
	case "earliest":
		return fromEarliest, nil
	case "latest":
		return fromLatest, nil
	}
	offset, err := strconv.ParseInt(text, 10, 64)
	if err != nil || offset < 0 {
		return 0, cli.Usagef("The provided offset value '%s' is incorrect. Valid values are 'earliest', 'latest', or a "+
			"non-negative long.", text)
	}
	return offset, nil
}

func (o *consumerOptions) timeoutMs() (int64, error) {
	if !o.timeout.Has() {
		return math.MaxInt64, nil
	}
	ms, err := o.timeout.Int()
	if ms < 0 {
		ms = math.MaxInt64
	}
	return ms, err
}

// newFormatter creates the formatter. Its errors are printed with the usage.
func (o *consumerOptions) newFormatter(env *cli.Env) (formatter, error) {
	class, err := o.formatter.Value()
	if err != nil {
		return formatter{}, cli.Usagef("%s", err)
	}
	name, ok := strings.CutPrefix(class, formatterPackage)
	if class != remoteFormatter && (!ok || !knownFormatter(name)) {
		return formatter{}, cli.Usagef("%s", class)
	}
	if o.property.Has() && o.formatterProperty.Has() {
		return formatter{}, cli.Usagef("Options --property and --formatter-property cannot be specified together.")
	}
	if o.property.Has() {
		warnDeprecated(env, o.property, o.formatterProperty)
		o.formatterProperty = o.property
	}
	p, err := o.formatterConfig.Properties()
	if err != nil {
		return formatter{}, cli.Usagef("%s", err)
	}
	for key, option := range map[string]*cli.Option{
		"key.deserializer": o.keyDeserializer, "value.deserializer": o.valueDeserializer,
	} {
		deserializer, err := option.Value()
		if err != nil {
			return formatter{}, cli.Usagef("%s", err)
		}
		if deserializer != "" {
			p[key] = deserializer
		}
	}
	p.Merge(cli.KeyValues(o.formatterProperty.Values()))
	if internal, ok := internalFormatters[name]; ok {
		return formatter{internal: internal}, nil
	}
	return configuredFormatter(env, p), nil
}

// knownFormatter reports whether name is a supported Kafka formatter class. The logging formatter prints the same
// output as the default one.
func knownFormatter(name string) bool {
	_, internal := internalFormatters[name]
	return internal || name == "DefaultMessageFormatter" || name == "LoggingMessageFormatter"
}
