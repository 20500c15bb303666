package producer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/java/textfile"
	"tidemark/internal/kafka"
)

// PerfTool is Kafka's ProducerPerformance, which measures producer throughput.
var PerfTool = cli.Tool{
	Name:    "kafka-producer-perf-test",
	Short:   "Produce records and measure the throughput",
	Run:     runProducerPerf,
	Options: producerPerfParser.Options,
}

// producerPerfArgs lists the options in the order of Kafka's help. The last ones are mutually exclusive.
var producerPerfArgs = []argparse.Option{
	{Name: "--bootstrap-server", Metavar: "BOOTSTRAP-SERVER", Help: "Brokers to connect to; overrides bootstrap.servers."},
	{Name: "--topic", Required: true, Help: "The topic to produce to."},
	{Name: "--num-records", Metavar: "NUM-RECORDS", Required: true, Kind: argparse.Long,
		Help: "How many records to produce."},
	{Name: "--payload-delimiter", Metavar: "PAYLOAD-DELIMITER", Default: `\n`,
		Help: "Regular expression that separates the payloads in --payload-file; a newline by default."},
	{Name: "--throughput", Required: true, Kind: argparse.Double,
		Help: "Produce about this many records a second; -1 means no limit."},
	{Name: "--producer-props", Metavar: "PROP-NAME=PROP-VALUE", Many: true,
		Help: "(DEPRECATED) The same as --command-property."},
	{Name: "--command-property", Metavar: "PROP-NAME=PROP-VALUE", Many: true,
		Help: "Settings of the producer, as linger.ms=10 batch.size=32768; they override the settings file."},
	{Name: "--producer.config", Metavar: "CONFIG-FILE", Help: "(DEPRECATED) The same as --command-config."},
	{Name: "--command-config", Metavar: "CONFIG-FILE", Help: "File with settings of the producer."},
	{Name: "--print-metrics", Flag: true,
		Help: "At the end, print the metrics for versions, connections, requests, bytes, " +
			"batches and records of Kafka's producer, as totals, averages and maxima. Not printed: rates, ratios, and " +
			"all metrics of buffers, time in the network thread, authentication, throttling, the age of metadata, " +
			"transactions' times, and those of each node."},
	{Name: "--transactional-id", Metavar: "TRANSACTIONAL-ID",
		Help: "Produce in transactions with this id, which overrides transactional.id. " +
			"A random id is used if only --transaction-duration-ms is given."},
	{Name: "--transaction-duration-ms", Metavar: "TRANSACTION-DURATION", Kind: argparse.Long,
		Help: "Commit when a transaction has lasted this long; 3000 when only an id is given."},
	{Name: "--warmup-records", Metavar: "WARMUP-RECORDS", Kind: argparse.Long, Default: "0",
		Help: "How many records at the beginning are left out of a second summary, which is printed at the end."},
	{Name: "--reporting-interval", Metavar: "INTERVAL-MS", Kind: argparse.Long, Default: "5000",
		Help: "Milliseconds between progress reports."},
	{Name: "--record-size", Metavar: "RECORD-SIZE", Kind: argparse.Integer, Exclusive: true, Required: true,
		Group: "exactly one of these", Help: "Size of each record's value in bytes."},
	{Name: "--payload-file", Metavar: "PAYLOAD-FILE", Exclusive: true, Required: true,
		Group: "exactly one of these", Help: "File of UTF-8 text from which each value is picked at random."},
	{Name: "--payload-monotonic", Flag: true, Exclusive: true, Required: true,
		Group: "exactly one of these", Help: "The values are 0, 1, 2, …"},
}

var producerPerfParser = argparse.Parser{
	Program: "kafka-producer-perf-test",
	About: "Produces records and measures the throughput. Records are produced in transactions when there is a " +
		"transactional id (--transactional-id, or transactional.id among the settings) or --transaction-duration-ms.",
	Args:         producerPerfArgs,
	HelpIfEmpty:  true,
	ShowDefaults: true,
	HelpStatus:   1,
}

// producerPerf holds the parsed command line.
type producerPerf struct {
	topic                  string
	records, warmup        int64
	recordSize             int // 0 with --payload-file or --payload-monotonic
	payloads               [][]byte
	throughput             float64 // records per second; negative for no limit
	settings               cli.Properties
	printMetrics           bool
	transactional          bool
	transactionMs          int64
	reportingMs            int64
	bootstrap, payloadFile string
}

func runProducerPerf(ctx context.Context, env *cli.Env, args []string) int {
	ctx, interrupted := cli.Interruptible(ctx)
	_, values, status := producerPerfParser.Parse(env, args)
	if values == nil {
		return status
	}
	p, rejected, err := newProducerPerf(env, values)
	if rejected != "" {
		return producerPerfParser.Reject(env, rejected)
	}
	if err != nil {
		return interrupted(env.PrintUncaught(err))
	}
	return interrupted(p.run(ctx, env))
}

// newProducerPerf interprets the parsed options. If they are invalid, rejected holds the reason.
func newProducerPerf(env *cli.Env, v argparse.Values) (p *producerPerf, rejected string, err error) {
	p = &producerPerf{topic: v["--topic"], records: v.Int("--num-records"),
		warmup: max(0, v.Int("--warmup-records")), recordSize: int(v.Int("--record-size")),
		throughput: v.Double("--throughput"), printMetrics: v.Has("--print-metrics"),
		reportingMs: v.Int("--reporting-interval"), transactionMs: v.Int("--transaction-duration-ms"),
		bootstrap: v["--bootstrap-server"], payloadFile: v["--payload-file"]}
	if rejected = p.check(v); rejected != "" {
		return nil, rejected, nil
	}
	if p.payloads, err = readPayloads(env, p.payloadFile, v["--payload-delimiter"]); err != nil {
		return nil, "", err
	}
	if err := p.readSettings(env, v); err != nil {
		return nil, "", err
	}
	return p, "", nil
}

// check returns the reason why the options are invalid, or "".
func (p *producerPerf) check(v argparse.Values) string {
	switch {
	case p.records <= 0:
		return "--num-records should be greater than zero."
	case p.warmup >= p.records:
		return "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records."
	case v.Has("--record-size") && p.recordSize <= 0:
		return "--record-size should be greater than zero."
	case !v.Has("--bootstrap-server") && !v.Has("--command-property") && !v.Has("--producer-props") &&
		!v.Has("--producer.config") && !v.Has("--command-config"):
		return "At least one of --bootstrap-server, --command-property, --producer-props, --producer.config or " +
			"--command-config must be specified."
	case v.Has("--command-property") && v.Has("--producer-props"):
		return "--command-property and --producer-props cannot be specified together."
	case v.Has("--command-config") && v.Has("--producer.config"):
		return "--command-config and --producer.config cannot be specified together."
	case v.Has("--transaction-duration-ms") && p.transactionMs <= 0:
		return "--transaction-duration-ms should be greater than zero."
	case p.reportingMs <= 0:
		return "--reporting-interval should be greater than zero."
	}
	return ""
}

// readSettings reads the producer settings. The command line overrides the config file.
func (p *producerPerf) readSettings(env *cli.Env, v argparse.Values) error {
	properties, file := v.All("--command-property"), v["--command-config"]
	if v.Has("--producer-props") {
		fmt.Fprintln(env.Stdout, "Option --producer-props has been deprecated and will be removed in a future version. "+
			"Use --command-property instead.")
		properties = v.All("--producer-props")
	}
	if v.Has("--producer.config") {
		fmt.Fprintln(env.Stdout, "Option --producer.config has been deprecated and will be removed in a future version. "+
			"Use --command-config instead.")
		file = v["--producer.config"]
	}
	p.settings = cli.Properties{}
	if file != "" {
		loaded, err := env.ClientSettings(file)
		if err != nil {
			return err
		}
		p.settings = loaded
	}
	for _, property := range properties {
		pieces := strings.Split(strings.TrimRight(property, "="), "=")
		if len(pieces) != 2 {
			return cli.BadArgument("Invalid property: %s", property)
		}
		p.settings[pieces[0]] = pieces[1]
	}
	p.settings["client.id"] = p.settings.Get("client.id", "perf-producer-client")
	if p.bootstrap != "" {
		p.settings["bootstrap.servers"] = p.bootstrap
	}
	p.chooseTransaction(v)
	return nil
}

// chooseTransaction decides whether to use transactions, and with which transactional id.
func (p *producerPerf) chooseTransaction(v argparse.Values) {
	id, configured := p.settings["transactional.id"]
	p.transactional = configured || v.Has("--transactional-id") || v.Has("--transaction-duration-ms")
	if !p.transactional {
		return
	}
	const prefix, defaultMs = "performance-producer-", 3000
	switch {
	case v.Has("--transactional-id"):
		id = v["--transactional-id"]
	case !configured:
		id = prefix + kafka.UUID(randomBytes()).String()
	}
	p.settings["transactional.id"] = id
	if !v.Has("--transaction-duration-ms") {
		p.transactionMs = defaultMs
	}
}

// readPayloads splits a file at a regular expression. Like Java's Scanner, it yields no empty value for a delimiter at
// the start or end of the file.
func readPayloads(env *cli.Env, name, delimiter string) ([][]byte, error) {
	if name == "" {
		return nil, nil
	}
	path, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(env.Stdout, "Reading payloads from: "+path)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(text) == 0 {
		return nil, cli.BadArgument("File does not exist or empty file provided.")
	}
	if err != nil {
		return nil, cli.Fail("java.nio.file.AccessDeniedException", "%s", path)
	}
	if delimiter == `\n` {
		delimiter = "\n"
	}
	if text, err = decodePayloads(env, text, delimiter); err != nil {
		return nil, cli.BadArgument("%s: %s", path, err)
	}
	separator, err := regexp.Compile(delimiter)
	if err != nil {
		return nil, cli.Fail("java.util.regex.PatternSyntaxException", "%s", err)
	}
	pieces := separator.Split(string(text), -1)
	if len(pieces) > 1 && pieces[0] == "" {
		pieces = pieces[1:]
	}
	if n := len(pieces); n > 0 && pieces[n-1] == "" {
		pieces = pieces[:n-1]
	}
	payloads := make([][]byte, len(pieces))
	for i, piece := range pieces {
		payloads[i] = []byte(piece)
	}
	fmt.Fprintf(env.Stdout, "Number of records read: %d\n", len(payloads))
	return payloads, nil
}

// decodePayloads converts a file to UTF-8. Carriage returns are data, as in Kafka's tool, so they only cause a hint.
func decodePayloads(env *cli.Env, saved []byte, delimiter string) ([]byte, error) {
	text, err := io.ReadAll(textfile.NewReader(bytes.NewReader(saved)))
	if err != nil {
		return nil, err
	}
	if err := textfile.CheckPlain(text); err != nil {
		env.Advise("the payloads are sent as they are, but %s", err)
	} else if !utf8.Valid(text) {
		env.Advise("the payloads are sent as they are, but the file is not UTF-8")
	} else if delimiter == "\n" && bytes.ContainsRune(text, '\r') {
		env.Advise(`the file's carriage returns stay in the payloads; to drop them, add ` +
			`--payload-delimiter '\r\n?|\n'`)
	}
	return text, nil
}
