package groups

import "tidemark/cmd/internal/cli"

const streamsIntro = "This tool helps to quickly reset an application in order to reprocess its data from scratch.\n" +
	"* This tool resets offsets of input topics to the earliest available offset (by default), or to a specific " +
	"defined position* This tool deletes the internal topics that were created by Kafka Streams (topics starting with " +
	"\"<application.id>-\").\n" +
	"The tool finds these internal topics automatically. If the topics flagged automatically for deletion by the " +
	"dry-run are unsuitable, you can specify a subset with the \"--internal-topics\" option.\n" +
	"* This tool will not delete output topics (if you want to delete them, you need to do it yourself with the " +
	"bin/kafka-topics.sh command).\n" +
	"* This tool will not clean up the local state on the stream application instances (the persisted stores used to " +
	"cache aggregation results).\n" +
	"You need to call KafkaStreams#cleanUp() in your application or manually delete them from the directory specified " +
	"by \"state.dir\" configuration (${java.io.tmpdir}/kafka-streams/<application.id> by default).\n" +
	"* When long session timeout has been configured, active members could take longer to get expired on the broker " +
	"thus blocking the reset job to complete. Use the \"--force\" option could remove those left-over members " +
	"immediately. Make sure to stop all stream applications when this option is specified to avoid unexpected " +
	"disruptions.\n\n" +
	"*** Important! You will get wrong output if you don't clean up the local stores after running the reset tool!\n\n" +
	"*** Warning! This tool makes irreversible changes to your application. It is strongly recommended that you run " +
	"this once with \"--dry-run\" to preview your changes before making them.\n\n"

type streamsOptions struct {
	parser                                                                    cli.Parser
	application, bootstrap, configFile, commandConfig, force, dryRun          *cli.Option
	input, intermediate, internal                                             *cli.Option
	toOffset, toDatetime, byDuration, toEarliest, toLatest, fromFile, shiftBy *cli.Option
}

func newStreamsOptions() *streamsOptions {
	o := &streamsOptions{}
	p := &o.parser
	p.AddHelp()
	o.application = p.Text("application-id", "id", "REQUIRED: The Kafka Streams application ID (application.id).")
	o.application.Required = true
	o.bootstrap = p.Text("bootstrap-server", "server to connect to",
		"The server(s) to connect to. The broker list string in the form HOST1:PORT1,HOST2:PORT2.")
	o.bootstrap.Default = "localhost:9092"
	o.input = p.Text("input-topics", "list", "Comma-separated list of user input topics. For these topics, the tool by "+
		"default will reset the offset to the earliest available offset. Reset to other offset position by appending "+
		"other reset offset option, ex: --input-topics foo --shift-by 5")
	o.intermediate = p.Text("intermediate-topics", "list", "[deprecated] Comma-separated list of intermediate user "+
		"topics (topics that are input and output topics). For these topics, the tool will skip to the end.")
	o.internal = p.Text("internal-topics", "list", "Comma-separated list of internal topics to delete. Must be a subset "+
		"of the internal topics marked for deletion by the default behaviour (do a dry-run without this option to view "+
		"these topics).")
	o.input.Separator, o.intermediate.Separator, o.internal.Separator = ",", ",", ","
	o.toOffset = p.Number("Long", "to-offset", "", "Reset offsets to a specific offset.", "")
	o.toDatetime = p.Text("to-datetime", "", "Reset offsets to offset from datetime. Format: 'YYYY-MM-DDThh:mm:ss.sss'")
	o.byDuration = p.Text("by-duration", "",
		"Reset offsets to offset by duration from current timestamp. Format: 'PnDTnHnMnS'")
	o.toEarliest = p.Flag("to-earliest", "Reset offsets to earliest offset.")
	o.toLatest = p.Flag("to-latest", "Reset offsets to latest offset.")
	o.fromFile = p.Text("from-file", "", "Reset offsets to values defined in CSV file.")
	o.shiftBy = p.Number("Long", "shift-by", "number-of-offsets",
		"Reset offsets shifting current offset by 'n', where 'n' can be positive or negative", "")
	o.configFile = p.Text("config-file", "file name", "(DEPRECATED) Property file containing configs to be passed to "+
		"admin clients and embedded consumer. This option will be removed in a future version. Use --command-config instead.")
	o.commandConfig = p.Text("command-config", "file name",
		"Config properties file to be passed to admin clients and embedded consumer.")
	o.force = p.Flag("force", "Force the removal of members of the consumer group (intended to remove stopped members if "+
		"a long session timeout was used). Make sure to shut down all stream applications when this option is specified "+
		"to avoid unexpected rebalances.")
	o.dryRun = p.Flag("dry-run", "Display the actions that would be performed without executing the reset commands.")
	return o
}

func (o *streamsOptions) parse(env *cli.Env, args []string) error {
	if err := o.parser.Start(env, args, streamsIntro); err != nil {
		return err
	}
	targets := []*cli.Option{o.toOffset, o.toDatetime, o.byDuration, o.toEarliest, o.toLatest, o.fromFile, o.shiftBy}
	for i, target := range targets {
		if err := cli.Forbid(target, targets[i+1:]...); err != nil {
			return err
		}
	}
	if countGiven(targets...) > 0 && !o.input.Has() { // Kafka's tool would delete the internal topics, and reset nothing
		return cli.Usagef("A new position applies only to input topics. Name them with --input-topics.")
	}
	return cli.Forbid(o.configFile, o.commandConfig)
}
