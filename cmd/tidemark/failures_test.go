package main

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/storage/format/layout"
)

// A change is an action of a command, and two ways to make it fail. See [failureScene.run] for the placeholders.
type change struct {
	line           string
	setUp          []sceneStep
	wholly, inPart failure
}

// A failure has steps and arguments that make a line fail, and a pattern for the message.
type failure struct {
	steps []sceneStep
	args  string
	want  string

	exempt string // why there is no such failure here
	test   string // FILE NAME of the test that covers a failure which needs several nodes or processes
}

func by(steps ...sceneStep) failure { return failure{steps: steps, want: refusalText} }

func with(args string, steps ...sceneStep) failure {
	return failure{steps: steps, args: args, want: refusalText}
}

func (f failure) saying(pattern string) failure {
	f.want = pattern
	return f
}

func coveredBy(file, test string) failure { return failure{test: file + " " + test} }

var atomicAction = failure{exempt: "it is one request or one file, so it cannot fail in part"}

// refused is a change whose requests of one API are refused, either as a whole or in their last item.
func refused(line string, key kmsg.Key, setUp ...sceneStep) change {
	return change{line, setUp, by(refusing(key, 0)), by(refusingLast(key))}
}

// refusedLater is a change that sends several requests of one API. All of them are refused, or all but the first.
func refusedLater(line string, key kmsg.Key, setUp ...sceneStep) change {
	return change{line, setUp, by(refusing(key, 0)), by(refusing(key, 1))}
}

// refusedOnce is a change that consists of one item in one request.
func refusedOnce(line string, key kmsg.Key, setUp ...sceneStep) change {
	return change{line, setUp, by(refusing(key, 0)), atomicAction}
}

const (
	bothPartitions = `FILE:{"partitions":[{"topic":"a","partition":0,"offset":1,"replicas":[1]},` +
		`{"topic":"a","partition":1,"offset":0,"replicas":[1]}]}`
	resetGroups  = " CLUSTER --reset-offsets --execute --to-earliest --group g"
	tokens       = "kafka-delegation-tokens CLUSTER --command-config FILE: "
	formatNode   = " --cluster-id MkU3OEVBNTcwNTJENDM2Qg --config FILE:node.id=1|process.roles=broker|" + nodeSettings
	nodeSettings = "controller.quorum.voters=2@127.0.0.1:1|controller.listener.names=CONTROLLER|log.dirs=DIR/one,DIR/two"
	removeVoter  = "kafka-metadata-quorum CLUSTER remove-controller --controller-id 2 " +
		"--controller-directory-id MkU3OEVBNTcwNTJENDM2Qg"
	clusterTests = "../../test/sim/cluster_command_test.go"
	corruption   = `corrupt|checksum`
	notDirectory = `not a directory|not empty|is a file|exists`
	isDirectory  = `is a directory|not a regular file|not empty|exists`
)

var (
	consumers, shares, streams = withGroups("consumer"), withGroups("share"), withGroups("streams")

	backedUp      = after("backup create CLUSTER --without-credentials DIR/backup")
	movesFailLate = coveredBy(clusterTests, "TestClusterCommand")
)

var changes = []change{
	refused("kafka-acls CLUSTER --add --allow-principal User:a --allow-principal User:b --topic a", kmsg.CreateACLs),
	refusedLater("kafka-acls CLUSTER --remove --force --topic a --topic b", kmsg.DeleteACLs),
	refusedOnce("kafka-client-metrics CLUSTER --alter --name m --interval 1000", kmsg.IncrementalAlterConfigs),
	refusedOnce("kafka-client-metrics CLUSTER --delete --name m", kmsg.IncrementalAlterConfigs),
	{"kafka-cluster unregister CLUSTER --id 7", nil, by(unsupported(kmsg.UnregisterBroker)).saying("does not support"),
		atomicAction},
	{"kafka-cluster unregister-controller CLUSTER --id 7", nil,
		by(unsupported(kmsg.UnregisterController)).saying("does not support"), atomicAction},
	refusedOnce("kafka-configs CLUSTER --alter --topic a --add-config retention.ms=1", kmsg.IncrementalAlterConfigs),
	refusedOnce("kafka-configs CLUSTER --alter --user u --add-config producer_byte_rate=1", kmsg.AlterClientQuotas),
	refusedOnce("kafka-configs CLUSTER --alter --user u --add-config SCRAM-SHA-256=[password=p]",
		kmsg.AlterUserSCRAMCredentials),
	refusedLater("kafka-console-producer CLUSTER --topic a --batch-size 0", kmsg.Produce),
	refusedLater("kafka-console-producer CLUSTER --topic a --sync", kmsg.Produce),
	refusedLater("kafka-consumer-groups"+resetGroups+" --group h --all-topics", kmsg.OffsetCommit, consumers),
	refused("kafka-consumer-groups"+resetGroups+" --topic a", kmsg.OffsetFetch, consumers),
	refusedLater("kafka-consumer-groups CLUSTER --delete --all-groups", kmsg.DeleteGroups, consumers),
	refused("kafka-consumer-groups CLUSTER --delete-offsets --group g --topic a", kmsg.OffsetDelete, consumers),
	{"kafka-consumer-groups CLUSTER --delete-offsets --group g --topic typo", []sceneStep{consumers},
		by().saying("UnknownTopic"), with("--topic a").saying("UnknownTopic")},
	refusedOnce(tokens+"--create --max-life-time-period -1", kmsg.CreateDelegationToken),
	refusedOnce(tokens+"--renew --renew-time-period -1 --hmac AAAA", kmsg.RenewDelegationToken),
	refusedOnce(tokens+"--expire --expiry-time-period -1 --hmac AAAA", kmsg.ExpireDelegationToken),
	refused("kafka-delete-records CLUSTER --offset-json-file "+bothPartitions, kmsg.DeleteRecords),
	refusedLater("kafka-e2e-latency CLUSTER --topic a --num-records 2 --producer-acks all --record-size 1", kmsg.Produce),
	refusedOnce("kafka-features CLUSTER upgrade --feature group.version=1", kmsg.UpdateFeatures),
	refusedOnce("kafka-features CLUSTER downgrade --feature group.version=0", kmsg.UpdateFeatures),
	refusedOnce("kafka-features CLUSTER disable --feature group.version", kmsg.UpdateFeatures),
	refused("kafka-leader-election CLUSTER --election-type preferred --path-to-json-file "+bothPartitions,
		kmsg.ElectLeaders),
	{"kafka-metadata-quorum CLUSTER --command-config FILE:node.id=1|process.roles=controller|log.dirs=DIR/node|" +
		"controller.listener.names=C|listeners=C://127.0.0.1:1 add-controller", nil, by().saying("no quorum"), atomicAction},
	{removeVoter, nil, by().saying("no quorum"),
		with("--unregister", quorumThatKeepsControllers).saying("(?s)Removed.*Failed to unregister")},
	{"kafka-producer-perf-test CLUSTER --topic a --num-records 20 --throughput -1", nil,
		with("--record-size 1", refusing(kmsg.Produce, 0)),
		with("--payload-file FILE:a|" + strings.Repeat("b", 200) + " --command-property max.request.size=150").
			saying(`(?s)RecordTooLarge.*[1-9]\d* records sent`)},
	refused("kafka-reassign-partitions CLUSTER --execute --reassignment-json-file "+bothPartitions,
		kmsg.AlterPartitionAssignments),
	{"kafka-reassign-partitions CLUSTER --execute --reassignment-json-file " + bothPartitions + `|{"partitions":[]}`, nil,
		by().saying("line 2, column 1: more text follows"), atomicAction},
	refused("kafka-reassign-partitions CLUSTER --cancel --reassignment-json-file "+bothPartitions,
		kmsg.AlterPartitionAssignments, withReassignments),
	refusedLater("kafka-reassign-partitions CLUSTER --verify --reassignment-json-file "+bothPartitions,
		kmsg.IncrementalAlterConfigs),
	{"kafka-server-stop", nil, coveredBy("server_stop_linux_test.go", "TestServerStopMatchesKafkasScript"), atomicAction},
	refused("kafka-share-groups"+resetGroups+" --all-topics", kmsg.AlterShareGroupOffsets, shares),
	refusedLater("kafka-share-groups CLUSTER --delete --all-groups", kmsg.DeleteGroups, shares),
	refused("kafka-share-groups CLUSTER --delete-offsets --group g --topic a --topic b", kmsg.DeleteShareGroupOffsets,
		shares),
	{"kafka-storage format" + formatNode, nil, by(withFile("one"), withFile("two")).saying(notDirectory),
		by(blocking("two/bootstrap.checkpoint")).saying(isDirectory)},
	{"kafka-streams-application-reset CLUSTER --application-id g --input-topics a", []sceneStep{streams},
		by(refusing(kmsg.OffsetCommit, 0)), by(refusing(kmsg.DeleteTopics, 0))},
	{"kafka-streams-groups" + resetGroups + " --all-input-topics --delete-all-internal-topics", []sceneStep{streams},
		by(refusing(kmsg.OffsetCommit, 0)), by(refusing(kmsg.DeleteTopics, 0))},
	{"kafka-streams-groups CLUSTER --delete --group g --delete-all-internal-topics", []sceneStep{streams},
		by(refusing(kmsg.DeleteGroups, 0)), by(refusing(kmsg.DeleteTopics, 0))},
	refused("kafka-streams-groups CLUSTER --delete-offsets --group g --all-input-topics", kmsg.OffsetDelete, streams),
	refusedOnce("kafka-topics CLUSTER --create --topic c", kmsg.CreateTopics),
	refused("kafka-topics CLUSTER --alter --topic a|b --partitions 3", kmsg.CreatePartitions),
	refused("kafka-topics CLUSTER --delete --topic a|b", kmsg.DeleteTopics),
	{"kafka-topics CLUSTER --delete --topic=", nil, by().saying("does not exist"), atomicAction},
	refusedOnce("kafka-transactions CLUSTER abort --topic a --partition 0 --producer-id 1 --producer-epoch 0 "+
		"--coordinator-epoch 0", kmsg.WriteTxnMarkers),
	{"kafka-transactions CLUSTER forceTerminateTransaction --transactionalId t", nil,
		by(refusing(kmsg.InitProducerID, 0)).saying("Failed to force terminate"), atomicAction},
	refusedLater("kafka-verifiable-producer CLUSTER --topic a --max-messages 2 --command-config FILE:batch.size=0",
		kmsg.Produce),

	{"cluster accept-loss CLUSTER --topic a --partition 0 --offsets 0 --apply", nil, by().saying("nothing was changed"),
		coveredBy("../../test/sim/accept_loss_test.go", "TestAcceptLoss")},
	{"cluster decommission CLUSTER --broker 1 --apply", nil, by().saying("broker"), movesFailLate},
	{"cluster rebalance CLUSTER --apply", nil, by(refusing(kmsg.ListPartitionReassignments, 0)), movesFailLate},
	{"cluster rebalance CLUSTER --cancel", nil, by(refusing(kmsg.ListPartitionReassignments, 0)), movesFailLate},
	{"cluster set-replication-factor 2 CLUSTER --all-topics --apply", nil, by().saying("broker"), movesFailLate},
	{"standby add CLUSTER --node 7 a", nil, by().saying("broker 7"),
		failure{exempt: "it shares the request and its report with standby remove"}},
	{"standby remove CLUSTER --node 7 a", []sceneStep{withReassignments},
		by(refusing(kmsg.AlterPartitionAssignments, 0)), by(refusingLast(kmsg.AlterPartitionAssignments))},

	{"backup create CLUSTER --without-credentials DIR/backup", nil, by(withFile("backup")).saying(notDirectory),
		by(denyingReadsOfB).saying("(?i)authoriz|permission")},
	{"backup create CLUSTER --without-credentials --timeout 1h DIR/backup", nil, by(refusing(kmsg.Fetch, 0)),
		by(refusing(kmsg.ListOffsets, 1))},
	{"backup restore --apply DIR/backup DIR/out", []sceneStep{backedUp}, by(withFile("out")).saying(notDirectory),
		by(corrupting("backup/copies/*/b-0/*.log")).saying(corruption)},
	{"backup restore CLUSTER --apply --topic a --as c DIR/backup", []sceneStep{backedUp},
		by(refusing(kmsg.CreateTopics, 0)), by(refusing(kmsg.Produce, 0))},
	{"copy-topic CLUSTER --from ADDRESS --topic a --as b --append", []sceneStep{after(
		"kafka-console-producer CLUSTER --topic a --command-property " +
			"partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner")},
		by(refusing(kmsg.Produce, 0)), by(refusingLast(kmsg.Produce))},
	{"log adopt --apply --cluster-id MkU3OEVBNTcwNTJENDM2Qg DIR/node", nil, by().saying("running|in use|locked"),
		by(stopped, blocking("node/meta.properties.tmp")).saying(isDirectory)},
	{"log as-of --apply 2099-01-01T00:00Z DIR/node DIR/out", []sceneStep{stopped},
		by(withFile("out")).saying(notDirectory),
		by(blocking("node/b-0/leader-epoch-checkpoint")).saying(isDirectory)},
	{"log as-of --apply 2099-01-01T00:00Z DIR/node DIR/out --topic a,b", []sceneStep{stopped},
		by(corrupting("node/b-0/*.log")).saying(corruption), with("--topic c").saying("matches --topic c")},
	{"log cut --apply --key k DIR/node", nil, by().saying("running|in use|locked"),
		by(stopped, corrupting("node/b-0/*.log")).saying(corruption)},
	{"log export --topic * -o DIR/out DIR/node", []sceneStep{stopped}, by(withFile("out")).saying(notDirectory),
		by(corrupting("node/b-0/*.log")).saying(corruption)},
	{"log replay CLUSTER --topic a --as c --apply", nil, by(refusing(kmsg.CreateTopics, 0)),
		by(refusingLast(kmsg.Produce))},
	{"log replay CLUSTER --topic a --as b --apply", nil, by(refusing(kmsg.OffsetCommit, 0)),
		by(refusing(kmsg.OffsetCommit, 3))},
	{"log index --apply --topic * DIR/node", []sceneStep{withLargeSegments, stopped},
		by(blocking("node/a-0/" + layout.KeyIndexName(0))).saying(isDirectory),
		by(blocking("node/b-0/" + layout.KeyIndexName(0))).saying(isDirectory)},
	{"log repair --apply DIR/node", nil, by().saying("running|in use|locked"),
		by(stopped, blocking("node/b-0/*.timeindex")).saying(isDirectory)},
	{"log report -o DIR/out/report.html DIR/node", []sceneStep{stopped}, by(withFile("out")).saying(notDirectory),
		atomicAction},
	{"log restore --apply --old-cluster-is-gone DIR/bucket DIR/out", nil, by(blocking("bucket")).saying("bucket"),
		failure{exempt: "it shares its report of what is left with log as-of"}},
	{"log summarize --apply DIR/node", []sceneStep{withLargeSegments, stopped},
		by(blocking("node/?-0/*0.summary")).saying(isDirectory), by(blocking("node/b-0/*0.summary")).saying(isDirectory)},
	{"log summarize --apply DIR/node --topic a,b", []sceneStep{stopped},
		by(blocking("node/?-0/*.log")).saying(isDirectory), by(blocking("node/b-0/*.log")).saying(isDirectory)},
	{"log undelete --apply DIR/node", []sceneStep{after("kafka-topics CLUSTER --delete --topic a"), stopped},
		with("--topic b").saying("no deleted topic"), with("--topic a --topic b").saying("matches --topic b")},
	{"log undelete --apply DIR/node --topic a", []sceneStep{after("kafka-topics CLUSTER --delete --topic a|b")},
		by().saying("running|in use|locked"), with("--topic b", stopped, corrupting("node/b-0.*/*.log")).saying(corruption)},

	{"container advertise C://127.0.0.1:1", nil,
		failure{exempt: "it talks to a fixed socket of the container image"}, atomicAction},
	{"container configure DIR/file/server.properties", nil, by(withFile("file")).saying(notDirectory), atomicAction},
	{"container storage format" + formatNode, nil, by(withFile("one"), withFile("two")).saying(notDirectory),
		by(blocking("two/bootstrap.checkpoint")).saying(isDirectory)},
	{"install-tools --force DIR/bin", nil, by(withFile("bin")).saying(notDirectory),
		by(blocking("bin/kafka-topics")).saying(isDirectory)},
	{"man DIR/man", nil, by(withFile("man")).saying(notDirectory), by(blocking("man/tidemark-why.1")).saying(isDirectory)},
}

func TestFailedChangesHaveAFailingStatus(t *testing.T) {
	t.Parallel()
	for _, c := range changes {
		name, _, _ := strings.Cut(strings.ReplaceAll(c.line, " CLUSTER", ""), " FILE:")
		for extent, f := range map[string]failure{"wholly": c.wholly, "in part": c.inPart} {
			if f.exempt != "" || f.test != "" {
				continue
			}
			t.Run(name+"/"+extent, func(t *testing.T) {
				t.Parallel()
				s := newFailureScene(t, strings.Contains(c.line, "DIR/node"))
				for _, step := range slices.Concat(c.setUp, f.steps) {
					step(s)
				}
				output, status := s.run(c.line + " " + f.args)
				if status == 0 || !regexp.MustCompile(f.want).MatchString(output) {
					t.Errorf("status %d, want a failure and %q in:\n%s", status, f.want, output)
				}
			})
		}
	}
}

func TestChangesThatAreAlreadyInPlaceSucceed(t *testing.T) {
	t.Parallel()
	s := newFailureScene(t, false)
	shares(s)
	after("kafka-consumer-groups CLUSTER --delete --group gone",
		"kafka-consumer-groups CLUSTER --delete-offsets --group gone --topic a",
		"kafka-share-groups CLUSTER --delete --group gone --group h",
		"kafka-share-groups CLUSTER --delete-offsets --group g --topic a",
		"kafka-share-groups CLUSTER --delete-offsets --group g --topic a",
		"kafka-streams-groups CLUSTER --delete --group gone",
		"kafka-acls CLUSTER --remove --force --topic a",
		"kafka-topics CLUSTER --create --if-not-exists --topic a",
		"kafka-leader-election CLUSTER --election-type preferred --topic a --partition 0",
		"kafka-reassign-partitions CLUSTER --cancel --reassignment-json-file "+bothPartitions,
		"kafka-consumer-groups CLUSTER --describe --group gone")(s)
	if output, status := s.run("kafka-streams-groups CLUSTER --delete --group g"); status != 1 {
		t.Errorf("a group of another type counts as deleted:\n%s", output)
	}
}

// unchangingCommands only read, or are servers. The consumers commit offsets, but only to record what they have read.
var unchangingCommands = strings.Split("backup list,backup verify,completion,container cub,container nc,"+
	"container start,container zookeeper-server-start,help,log cache,log cat,log diff,log find,log groups,log histogram,"+
	"log ls,log stats,log top,log txns,log verify,serve,version,why,kafka-broker-api-versions,kafka-console-consumer,"+
	"kafka-console-share-consumer,kafka-consumer-perf-test,kafka-dump-log,kafka-get-offsets,kafka-groups,kafka-log-dirs,"+
	"kafka-metadata-shell,kafka-replica-verification,kafka-server-start,kafka-share-consumer-perf-test,"+
	"kafka-verifiable-consumer,kafka-verifiable-share-consumer", ",")

// unchangingWords are the subcommands and flags of Kafka's tools that read, or that only modify another action.
var unchangingWords = strings.Fields(`
	--additional --all --all-groups --all-topic-partitions --at-min-isr-partitions --broker-defaults --client-defaults
	--cluster --consumer --describe --disable-rack-aware --disallow-replication-factor-change --dry-run
	--entity-default --exclude-internal --export --force --generate --generate-name --help --human-readable
	--idempotent --if-exists --if-not-exists --ignore-formatted --include-fenced-brokers --ip-defaults --list
	--members --no-initial-controllers --offsets --payload-monotonic --preserve-throttles --print-metrics --producer
	--replication --standalone --status --to-current --to-earliest --to-latest --topics-with-overrides
	--unavailable-partitions --under-min-isr-partitions --under-replicated-partitions --unregister --unsafe
	--user-defaults --verbose --version cluster-id describe describe-producers feature-dependencies find-hanging info
	list list-endpoints random-uuid version-mapping`)

var subcommandInHelp = regexp.MustCompile(`(?m)^    ([a-z][\w-]+)(?:$|  )`)

// actionsOf returns the words that may select an action of a tool: its subcommands, and its flags without a value.
func actionsOf(t *testing.T, tool cli.Tool) (words []string) {
	help, _ := callJoined(t, tool.Name, "--help")
	_, positional, _ := strings.Cut(help, "positional arguments:")
	positional, _, _ = strings.Cut(positional, "\n\n")
	for _, match := range subcommandInHelp.FindAllStringSubmatch(positional, -1) {
		words = append(words, match[1])
	}
	for _, o := range tool.Options().Options() {
		if o.Arity == cli.NoArg {
			words = append(words, "--"+o.Name)
		}
	}
	return words
}

func TestEveryChangeIsTestedWithFailures(t *testing.T) {
	hasRow := func(name, word string) bool {
		return slices.ContainsFunc(changes, func(c change) bool {
			return strings.HasPrefix(c.line+" ", name+" ") && (word == "" || slices.Contains(strings.Fields(c.line), word))
		})
	}
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		name := strings.TrimPrefix(c.CommandPath(), "tidemark ")
		if slices.Contains(unchangingCommands, name) {
			return
		}
		if !c.HasSubCommands() && !hasRow(name, "") {
			t.Errorf("add %s to changes, or to unchangingCommands", name)
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(rootCommand(&cli.Env{}))
	for _, tool := range tools {
		if !hasRow(tool.Name, "") {
			continue
		}
		for _, word := range actionsOf(t, tool) {
			if !hasRow(tool.Name, word) && !slices.Contains(unchangingWords, word) {
				t.Errorf("add %s %s to changes, or to unchangingWords", tool.Name, word)
			}
		}
	}
	for _, c := range changes {
		if file, test, _ := strings.Cut(cmp.Or(c.wholly.test, c.inPart.test), " "); file != "" {
			if text, err := os.ReadFile(file); err != nil || !strings.Contains(string(text), "func "+test+"(") {
				t.Errorf("%s: %s has no test %q", c.line, file, test)
			}
		}
	}
}
