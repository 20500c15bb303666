package producer

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/java/javafloat"
)

// VerifiableTool is Kafka's VerifiableProducer.
var VerifiableTool = cli.Tool{
	Name:    "kafka-verifiable-producer",
	Short:   "Produce increasing integers and print each outcome as JSON",
	Run:     runVerifiable,
	Options: verifiableParser.Options,
}

var verifiableParser = argparse.Parser{
	Program: "verifiable-producer",
	About: "This tool produces increasing integers to the specified topic and prints JSON metadata to stdout on each " +
		"\"send\" request, making externally visible which messages have been acked and which have not.",
	HelpIfEmpty: true, ShowDefaults: true, HelpStatus: 1,
	Args: []argparse.Option{
		{Name: "--topic", Required: true, Help: "Produce messages to this topic."},
		{Name: "--bootstrap-server", Metavar: "HOST1:PORT1[,HOST2:PORT2[...]]", Required: true, Exclusive: true,
			Group: "Connection Group", GroupAbout: "Group of arguments for connection to brokers",
			Help: "REQUIRED: The server(s) to connect to. Comma-separated list of Kafka brokers in the form " +
				"HOST1:PORT1,HOST2:PORT2,..."},
		{Name: "--max-messages", Metavar: "MAX-MESSAGES", Kind: argparse.Integer, Default: "-1",
			Help: "Produce this many messages. If -1, produce messages until the process is killed externally."},
		{Name: "--throughput", Kind: argparse.Integer, Default: "-1",
			Help: "If set >= 0, throttle maximum message throughput to *approximately* THROUGHPUT messages/sec."},
		{Name: "--acks", Metavar: "ACKS", Kind: argparse.Integer, Default: "-1", Choices: []string{"0", "1", "-1"},
			Help: "Acks required on each produced message. See Kafka docs on acks for details."},
		{Name: "--producer.config", Metavar: "CONFIG-FILE", Help: "(DEPRECATED) Producer config properties file. This " +
			"option will be removed in a future version. Use --command-config instead."},
		{Name: "--message-create-time", Metavar: "CREATE-TIME", Kind: argparse.Long, Default: "-1",
			Help: "Send messages with creation time starting at the arguments value, in milliseconds since epoch"},
		{Name: "--value-prefix", Metavar: "VALUE-PREFIX", Kind: argparse.Integer,
			Help: "If specified, each produced value will have this prefix with a dot separator"},
		{Name: "--repeating-keys", Metavar: "REPEATING-KEYS", Kind: argparse.Integer,
			Help: "If specified, each produced record will have a key starting at 0 increment by 1 up to the number " +
				"specified (exclusive), then the key is set to 0 again"},
		{Name: "--command-config", Metavar: "CONFIG-FILE",
			Help: "Config properties file (config options shared with command line parameters will be overridden)."},
	},
}

// verifiableProducer is one run of the tool.
type verifiableProducer struct {
	*sender
	args        argparse.Values
	events      cli.EventPrinter
	startMs     int64
	sent, acked int64
}

func runVerifiable(ctx context.Context, env *cli.Env, args []string) int {
	_, values, status := verifiableParser.Parse(env, args)
	if values == nil {
		return status
	}
	file, err := values.Settings(env, "--producer.config")
	if err != nil {
		return verifiableParser.Reject(env, err.Error())
	}
	settings := cli.Properties{"bootstrap.servers": values["--bootstrap-server"], "acks": values["--acks"],
		"retries": "0", "client.id": "producer-1"}
	settings.Merge(file) // as in Kafka, the file wins, although the help says otherwise
	s, err := openSender(env, settings, values["--topic"])
	if err != nil {
		return env.PrintUncaught(err)
	}
	defer s.close()
	v := &verifiableProducer{sender: s, args: values, events: cli.EventPrinter{Env: env}, startMs: env.Now().UnixMilli()}
	s.outcome = v.printOutcome
	ctx, interrupted := cli.Interruptible(ctx)
	v.events.Print("startup_complete")
	status = env.PrintUncaught(v.produce(ctx))
	v.events.Print("shutdown_complete")
	rate := 1000 * float64(v.acked) / float64(max(1, env.Now().UnixMilli()-v.startMs))
	v.events.Print("tool_data", "sent", v.sent, "acked", v.acked, "target_throughput", values.Int("--throughput"),
		"avg_throughput", json.Number(javafloat.Double(rate)))
	return interrupted(max(status, s.exitStatus(v.sent-v.acked)))
}

// produce sends records until --max-messages is reached or ctx ends. It prints an event for every record sent.
func (v *verifiableProducer) produce(ctx context.Context) error {
	first := v.args.Int("--message-create-time")
	v.env.CheckTimestamp("--message-create-time", first)
	if first < -1 {
		return cli.BadArgument("Invalid timestamp: %d. Timestamp should always be non-negative or null.", first)
	}
	const queued = 256
	records := make(chan timedRecord, queued)
	go v.generate(ctx, records)
	delivery, cancel := withGrace(ctx)
	defer cancel()
	defer v.finish(delivery)
	for {
		select {
		case <-v.lingerOver():
			v.flush(delivery)
		case r, more := <-records:
			if !more {
				return nil
			}
			f := v.ensureMetadata(ctx)
			if ctx.Err() != nil {
				return nil
			}
			v.sent++
			if f != nil {
				v.printOutcome(r, position{}, f)
			} else if err := v.add(delivery, r); err != nil {
				v.printOutcome(r, position{}, cli.AsFailure(err))
			}
		}
	}
}

// generate makes the records at the pace of --throughput.
func (v *verifiableProducer) generate(ctx context.Context, records chan<- timedRecord) {
	defer close(records)
	pace := throttle{target: float64(v.args.Int("--throughput")), start: v.startMs}
	limit := v.args.Int("--max-messages")
	createMs := v.args.Int("--message-create-time")
	for i := int64(0); i != limit; i++ {
		now := v.env.Now().UnixMilli()
		r := timedRecord{v.numbered(i), now, noPartition}
		if createMs >= 0 { // as in Kafka, each record advances the timestamp by the total elapsed time
			r.timestamp, createMs = createMs, createMs+now-v.startMs
		}
		select {
		case records <- r:
		case <-ctx.Done():
			return
		}
		pace.wait(ctx, i, max(now, v.startMs+1)) // without any elapsed time, there would be no rate to limit
	}
}

// numbered returns the ith record. Its value is i, after --value-prefix and a dot if that is given. It has a key only
// with --repeating-keys.
func (v *verifiableProducer) numbered(i int64) (r inputRecord) {
	if prefix, ok := v.args.Number("--value-prefix"); ok {
		r.value = fmt.Appendf(nil, "%d.", prefix)
	}
	r.value = strconv.AppendInt(r.value, i, 10)
	if keys, ok := v.args.Number("--repeating-keys"); ok {
		if keys > 0 {
			i %= keys
		}
		r.key = strconv.AppendInt(nil, i, 10)
	}
	return r
}

func (v *verifiableProducer) printOutcome(r timedRecord, at position, f *cli.Failure) {
	key, value := cli.NullableText(r.key), string(r.value)
	if f != nil {
		v.events.Print("producer_send_error", "topic", v.topic, "key", key, "value", value, "exception", "class "+f.Class,
			"message", f.Message)
		return
	}
	v.acked++
	v.events.Print("producer_send_success", "key", key, "value", value, "offset", at.offset, "topic", v.topic,
		"partition", at.partition)
}
