// Package producer holds kafka-console-producer, kafka-producer-perf-test, kafka-verifiable-producer and
// kafka-e2e-latency.
package producer

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"tidemark/cmd/internal/cli"
)

// ConsoleTool is Kafka's ConsoleProducer: one record for each line of input.
var ConsoleTool = cli.Tool{
	Name:    "kafka-console-producer",
	Short:   "Write lines of input to a topic",
	Run:     runConsoleProducer,
	Options: func() *cli.Parser { return &newProducerOptions().parser },
}

const (
	producerIntro   = "This tool helps to read data from standard input and publish it to Kafka."
	lineReaderClass = "org.apache.kafka.tools.LineMessageReader"
)

type producerOptions struct {
	parser                                           cli.Parser
	topic, bootstrap, sync, codec                    *cli.Option
	batchSize, retries, backoff, linger, acks        *cli.Option
	requestTimeout, metadataAge, maxBlock, maxMemory *cli.Option
	maxPartitionMemory, reader, socketBuffer         *cli.Option
	property, readerProperty, readerConfig           *cli.Option
	producerProperty, commandProperty                *cli.Option
	producerConfig, commandConfig                    *cli.Option
}

const readerPropertyHelp = "Setting of the line reader, as key=value:\n" +
	" parse.key=false\n parse.headers=false\n ignore.error=false\n key.separator=\\t\n headers.delimiter=\\t\n" +
	" headers.separator=,\n headers.key.separator=:\n null.marker=   (this text is read as null)\n" +
	"With headers and key a line is \"h1:v1,h2:v2...\\tkey\\tvalue\"."

func newProducerOptions() *producerOptions {
	o := &producerOptions{}
	p := &o.parser
	p.AddHelp()
	o.topic = p.Text("topic", "topic", "REQUIRED: The topic to write to.")
	o.bootstrap = p.Text("bootstrap-server", "server to connect to",
		"REQUIRED: Brokers to connect to, as HOST1:PORT1,HOST2:PORT2.")
	o.sync = p.Flag("sync", "Wait until each record is acknowledged before sending the next.")
	o.codec = p.Add(cli.Option{Name: "compression-codec", ArgName: "compression-codec", Arity: cli.OptionalArg,
		Help: "How to compress: 'none', 'gzip', 'snappy', 'lz4' or 'zstd'; 'gzip' when no name is given."})
	o.batchSize = p.Number("Integer", "batch-size", "size", "Bytes of records to gather before a batch is sent "+
		"(batch.size); --max-partition-memory-bytes overrides it.", "16384")
	o.retries = p.Number("Integer", "message-send-max-retries", "", "How often to retry a failed send (retries).", "3")
	o.backoff = p.Number("Long", "retry-backoff-ms", "", "Pause before a retry (retry.backoff.ms).", "100")
	o.linger = p.Number("Long", "timeout", "timeout_ms",
		"How long a record waits for its batch to fill (linger.ms).", "1000")
	o.acks = p.Text("request-required-acks", "request required acks", "Required acknowledgements (acks).")
	o.acks.Default = "-1"
	o.requestTimeout = p.Number("Integer", "request-timeout-ms", "request timeout ms",
		"How long to wait for a response (request.timeout.ms).", "1500")
	o.metadataAge = p.Number("Long", "metadata-expiry-ms", "metadata expiration interval",
		"How often to refresh metadata (metadata.max.age.ms).", "300000")
	o.maxBlock = p.Number("Long", "max-block-ms", "max block on send",
		"How long a send may block (max.block.ms).", "60000")
	o.maxMemory = p.Number("Long", "max-memory-bytes", "total memory in bytes", "Memory for unsent records "+
		"(buffer.memory).", "33554432")
	o.maxPartitionMemory = p.Number("Integer", "max-partition-memory-bytes", "memory in bytes per partition",
		"(Deprecated) The same as --batch-size.", "16384")
	o.reader = p.Text("line-reader", "reader_class", "Class that reads the input; only the default works.")
	o.reader.Default = lineReaderClass
	o.socketBuffer = p.Number("Integer", "socket-buffer-size", "size", "Size of the TCP send buffer (send.buffer.bytes).",
		"-1")
	o.addProperties(p)
	return o
}

func (o *producerOptions) addProperties(p *cli.Parser) {
	o.property = p.Text("property", "prop", "(DEPRECATED) The same as --reader-property.")
	o.readerProperty = p.Text("reader-property", "prop", readerPropertyHelp)
	o.readerConfig = p.Text("reader-config", "config file",
		"File with settings of the line reader; [reader-property] overrides it.")
	o.producerProperty = p.Text("producer-property", "producer_prop", "(DEPRECATED) The same as --command-property.")
	o.commandProperty = p.Text("command-property", "producer_prop", "Setting of the producer, as key=value.")
	o.producerConfig = p.Text("producer.config", "config file", "(DEPRECATED) The same as --command-config.")
	o.commandConfig = p.Text("command-config", "config file",
		"File with settings of the producer; [command-property] overrides it.")
}

func runConsoleProducer(ctx context.Context, env *cli.Env, args []string) int {
	ctx, interrupted := cli.Interruptible(ctx)
	o := newProducerOptions()
	return interrupted(o.parser.Finish(env, produceLines(ctx, env, o, args), func(f *cli.Failure) {
		if strings.HasPrefix(f.Class, "joptsimple.") {
			fmt.Fprintln(env.Stderr, f.Message)
			return
		}
		fmt.Fprint(env.Stderr, f.Trace())
	}))
}

func produceLines(ctx context.Context, env *cli.Env, o *producerOptions, args []string) error {
	if err := o.parser.ParseWithDefaults(env, args); err != nil {
		return cli.Usagef("%s", err)
	}
	if err := o.check(env); err != nil {
		return err
	}
	reader, err := o.lineReader(env)
	if err != nil {
		return err
	}
	settings, err := o.settings(env)
	if err != nil {
		return err
	}
	s, err := openSender(env, settings, reader.topic)
	if err != nil {
		return err
	}
	defer s.close()
	s.sync = o.sync.Has()
	reader.maxLineBytes = s.maxRequestBytes + lineSlackBytes
	if err := s.sendAll(ctx, reader); err != nil {
		return err
	}
	return &cli.Exit{Code: s.exitStatus(s.failed)}
}

// check validates the options. It also warns about each deprecated option that was given, and uses its value for the
// option that replaces it.
func (o *producerOptions) check(env *cli.Env) error {
	if err := o.parser.HelpOrVersion(env, producerIntro); err != nil {
		return err
	}
	if err := cli.Require(o.topic); err != nil {
		return err
	}
	pairs := []struct{ a, b *cli.Option }{
		{o.commandConfig, o.producerConfig}, {o.commandProperty, o.producerProperty}, {o.readerProperty, o.property},
	}
	for _, p := range pairs {
		if p.a.Has() && p.b.Has() {
			return cli.Usagef("Options --%s and --%s cannot be specified together.", p.a.Name, p.b.Name)
		}
	}
	renamed := []struct {
		old, successor **cli.Option
	}{
		{&o.producerProperty, &o.commandProperty}, {&o.producerConfig, &o.commandConfig}, {&o.property, &o.readerProperty},
	}
	for _, r := range renamed {
		if (*r.old).Has() {
			fmt.Fprintf(env.Stdout, "Warning: --%s is deprecated and will be removed in a future version. Use --%s instead.\n",
				(*r.old).Name, (*r.successor).Name)
			*r.successor = *r.old
		}
	}
	if o.maxPartitionMemory.Has() {
		fmt.Fprintln(env.Stdout, "Warning: --max-partition-memory-bytes is deprecated and will be removed in Apache Kafka "+
			"5.0. Use --batch-size instead.")
	}
	brokers, err := o.bootstrap.Value()
	if err != nil {
		return err
	}
	return cli.CheckBootstrap(brokers)
}

func (o *producerOptions) lineReader(env *cli.Env) (*lineReader, error) {
	class, err := o.reader.Value()
	if err != nil {
		return nil, err
	}
	if class != lineReaderClass {
		return nil, cli.Fail("java.lang.ClassNotFoundException", "%s", class)
	}
	settings, err := o.readerConfig.Properties()
	if err != nil {
		return nil, err
	}
	topic, err := o.topic.Value()
	if err != nil {
		return nil, err
	}
	settings["topic"] = topic
	settings.Merge(cli.KeyValues(o.readerProperty.Values()))
	return newLineReader(env, settings)
}

// settings returns the producer's configs. Dedicated options override individual properties, which override the file.
// An option's default applies only if the config is not set elsewhere.
func (o *producerOptions) settings(env *cli.Env) (cli.Properties, error) {
	p, err := o.commandConfig.ClientSettings(env)
	if err != nil {
		return nil, err
	}
	p.Merge(cli.KeyValues(o.commandProperty.Values()))
	if p["bootstrap.servers"], err = o.bootstrap.Value(); err != nil {
		return nil, err
	}
	if p["compression.type"], err = o.compression(); err != nil {
		return nil, err
	}
	p["client.id"] = p.Get("client.id", "console-producer")
	merged := []struct {
		key    string
		option *cli.Option
	}{
		{"linger.ms", o.linger}, {"acks", o.acks}, {"request.timeout.ms", o.requestTimeout}, {"retries", o.retries},
		{"retry.backoff.ms", o.backoff}, {"send.buffer.bytes", o.socketBuffer}, {"buffer.memory", o.maxMemory},
		{"batch.size", o.batchSize}, {"batch.size", o.maxPartitionMemory}, {"metadata.max.age.ms", o.metadataAge},
		{"max.block.ms", o.maxBlock},
	}
	for _, m := range merged {
		if err := cli.MergeOption(p, m.key, m.option); err != nil {
			return nil, err
		}
	}
	return p, nil
}

func (o *producerOptions) compression() (string, error) {
	if !o.codec.Has() {
		return "none", nil
	}
	name, err := o.codec.Value()
	return cmp.Or(name, "gzip"), err
}
