//go:build linux && oracle

package bench

import (
	"context"
	"errors"
	"time"

	"tidemark"
)

// toolCase is a row of BenchmarkWideTools. Its command lines are split at spaces, and have these placeholders:
//
//	$DIR     the log directory; the broker is stopped
//	$COPY    a copy of it, which the command may change; $BARE is one without indexes and snapshots
//	$SERVER  --bootstrap-server with $ADDR, the address of the broker
//	$ADMIN   the address of its admin port
//	$BACKUP  a backup of the broker
//	$OUT     a path that does not exist
//	$EMPTY   a new topic with as many partitions as t
//	$RECORDS the number of offsets in t
//	$MIDDLE  the middle of the hour that the records cover
//	$*.log   the files of t-0 with a suffix, separated by commas
type toolCase struct {
	command string // the arguments of tidemark, or a URL, or the name of a function in libraryCases
	shapes  string // names, separated by |; "" selects all shapes with one broker
	peer    string // a command line of kcat, or sameTool
}

// sameTool as a peer is Kafka's tool of the same name, with the same arguments.
const sameTool = "Kafka"

const (
	kcatAll     = "kcat -C -b $ADDR -t t -e -q -X fetch.wait.max.ms=10 -X queued.min.messages=10000000"
	manyRecords = "one-record|compressed"
	manyFiles   = "partitions|segments|transactions"
)

var toolCases = []toolCase{
	{command: "log ls $DIR"},
	{command: "log ls --scan --segments $DIR", shapes: manyRecords},
	{command: "log cat --topic t $DIR"},
	{command: "log cat --topic t --json $DIR", shapes: manyRecords},
	{command: "log cat --topic t --format hex $DIR", shapes: manyRecords},
	{command: "log cat --topic t --isolation read_uncommitted $DIR", shapes: "transactions"},
	{command: "log cat --topic t --key-equals key-7 $DIR"},
	{command: "log cat --topic t --grep key-7 $DIR", shapes: manyRecords},
	{command: "log cat --topic t --from time:$MIDDLE --max-records 1 $DIR"},
	{command: "log cat --topic t --to time:$MIDDLE --fail-if-partial=false $DIR"},
	{command: "log cat --topic t --sort time $DIR"},
	{command: "log cat --topic t --tail 10 $DIR"},
	{command: "log cat --topic t --last 3 $DIR"},
	{command: "log cat --topic t --newest $DIR"},
	{command: "log find --topic t --time $MIDDLE $DIR"},
	{command: "log find --topic t --time $MIDDLE --nearest $DIR"},
	{command: "log top --topic t $DIR"},
	{command: "log top --topic t --group-by key $DIR", shapes: manyRecords},
	{command: "log histogram --topic t $DIR"},
	{command: "log histogram --topic t --exact $DIR", shapes: manyRecords},
	{command: "log histogram --topic t --lateness $DIR"},
	{command: "log groups $DIR"},
	{command: "log stats $DIR"},
	{command: "log txns $DIR"},
	{command: "log cache $DIR"},
	{command: "log report -o $OUT $DIR", shapes: "segments|" + manyRecords},
	{command: "log verify $DIR"},
	{command: "log verify $DIR/t-*", shapes: "partitions"},
	{command: "log diff $DIR $COPY"},
	{command: "log export --topic t -o $OUT $DIR"},
	{command: "log export --topic t --format parquet -o $OUT $DIR", shapes: manyRecords},
	{command: "log repair --apply $BARE"},
	{command: "log index --apply $COPY"},
	{command: "log summarize --apply $COPY"},
	{command: "log cut --topic t --key key-7 --apply $COPY"},
	{command: "log as-of now --apply $DIR $OUT"},
	{command: "log adopt --node-id 2 --apply $COPY", shapes: manyFiles},
	{command: "serve --check --data $DIR --listen 127.0.0.1:0 --set tidemark.admin.listener=", shapes: manyFiles},
	{command: "why $DIR"},
	{command: "kafka-dump-log --print-data-log --files $*.log", shapes: "transactions|" + manyRecords, peer: sameTool},
	{command: "kafka-dump-log --files $*.index", shapes: "transactions|one-record", peer: sameTool},
	{command: "kafka-dump-log --files $*.timeindex", shapes: "transactions", peer: sameTool},
	{command: "kafka-dump-log --files $*.timeindex", shapes: "one-record"}, // Kafka's tool would need many minutes
	{command: "Open"},
	{command: "Log.Read"},
	{command: "Log.Find"},
	{command: "Log.Find of a key", shapes: manyRecords},
	{command: "Log.OffsetForTime"},

	{command: "http://$ADMIN/"},
	{command: "http://$ADMIN/?view=nodes", shapes: "partitions|cluster"},
	{command: "http://$ADMIN/?view=topics", shapes: manyFiles},
	{command: "http://$ADMIN/?view=groups", shapes: "partitions"},
	{command: "http://$ADMIN/?group=group-0", shapes: manyFiles},
	{command: "http://$ADMIN/?topic=t"},
	{command: "http://$ADMIN/?topic=t&view=partitions", shapes: "partitions|cluster"},
	{command: "http://$ADMIN/?topic=t&view=configs", shapes: "partitions"},
	{command: "http://$ADMIN/?topic=t&partition=0&at=$MIDDLE"},
	{command: "http://$ADMIN/?topic=t&key-equals=key-7"},
	{command: "http://$ADMIN/metrics", shapes: manyFiles},
	{command: "why --admin $ADMIN"},
	{command: "why $SERVER", shapes: "partitions|cluster"},
	{command: "log cat --topic t $SERVER", peer: kcatAll + " -f %o\\t%T\\t%k\\t%s\\n"},
	{command: "log cat --topic t --json $SERVER", shapes: manyRecords, peer: kcatAll + " -J"},
	{command: "log cat --topic t --key-equals key-7 $SERVER"},
	{command: "log cat --topic t --sort time $SERVER", shapes: manyRecords},
	{command: "log cat --topic t --last 3 $SERVER", peer: kcatAll + " -o -3"},
	{command: "log find --topic t --time $MIDDLE $SERVER"},
	{command: "log histogram --topic t $SERVER", shapes: manyRecords},
	{command: "log top --topic t $SERVER", shapes: manyRecords},
	{command: "log groups $SERVER"},
	{command: "backup create $SERVER --topic t $OUT", peer: kcatAll + " -X check.crcs=true"},
	{command: "backup create $SERVER $BACKUP"},
	{command: "backup list $BACKUP", shapes: manyFiles},
	{command: "backup verify $BACKUP"},
	{command: "backup restore --apply $BACKUP $OUT"},
	{command: "log cat --topic t --fail-if-partial=false $BACKUP", shapes: manyFiles},
	{command: "kafka-console-consumer $SERVER --topic t --from-beginning --max-messages $RECORDS",
		shapes: "partitions|" + manyRecords, peer: kcatAll},
	{command: "kafka-consumer-perf-test $SERVER --topic t --num-records $RECORDS", shapes: "compressed", peer: sameTool},
	{command: "kafka-topics $SERVER --list", shapes: "partitions", peer: sameTool},
	{command: "kafka-topics $SERVER --describe", shapes: "partitions", peer: sameTool},
	{command: "kafka-configs $SERVER --describe --entity-type topics --all", shapes: "partitions", peer: sameTool},
	{command: "kafka-get-offsets $SERVER --time $MIDDLE", shapes: "partitions", peer: sameTool},
	{command: "kafka-log-dirs $SERVER --describe", shapes: "partitions", peer: sameTool},
	{command: "kafka-groups $SERVER --list", shapes: "partitions", peer: sameTool},
	{command: "kafka-consumer-groups $SERVER --describe --all-groups", shapes: "partitions", peer: sameTool},
	{command: "kafka-consumer-groups $SERVER --describe --all-groups --state", shapes: "partitions", peer: sameTool},
	{command: "kafka-consumer-groups $SERVER --reset-offsets --all-groups --all-topics --to-earliest --dry-run",
		shapes: "partitions", peer: sameTool},
	{command: "kafka-transactions $SERVER find-hanging --broker-id 1", shapes: "partitions", peer: sameTool},
	{command: "kafka-leader-election $SERVER --election-type preferred --all-topic-partitions", shapes: "cluster",
		peer: sameTool},
	{command: "cluster rebalance $SERVER", shapes: "cluster"},
	{command: "cluster decommission --broker 1 $SERVER", shapes: "cluster"},
	{command: "cluster set-replication-factor 3 --topic t $SERVER", shapes: "cluster"},

	// These come last, because they add to the input.
	{command: "copy-topic --from $ADDR --topic t $SERVER --as $EMPTY"},
	{command: "log replay --topic t $SERVER --as replayed --allow-deletion --apply"},
	{command: "backup restore $BACKUP $SERVER --topic t --as restored --apply"},
}

// libraryCases get each log of t from a read-only store.
var libraryCases = map[string]func(*tidemark.Log) error{
	"Open":              func(*tidemark.Log) error { return nil },
	"Log.Read":          func(l *tidemark.Log) error { return drainRecords(l.Read(l.StartOffset())) },
	"Log.Find":          func(l *tidemark.Log) error { return findRecords(l, nil) },
	"Log.Find of a key": func(l *tidemark.Log) error { return findRecords(l, []byte("key-7")) },
	"Log.OffsetForTime": func(l *tidemark.Log) error {
		_, found, err := l.OffsetForTime(time.UnixMilli(toolsMiddle))
		if err == nil && !found {
			return errors.New("the lookup found no record")
		}
		return err
	},
}

func findRecords(l *tidemark.Log, key []byte) error {
	return drainRecords(l.Find(context.Background(), tidemark.Query{Key: key, ReadCommitted: true}))
}

func drainRecords(records func(func(tidemark.Record, error) bool)) error {
	for _, err := range records {
		if err != nil {
			return err
		}
	}
	return nil
}
