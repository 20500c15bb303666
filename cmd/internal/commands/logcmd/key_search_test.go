package logcmd

import (
	"context"
	"fmt"
	"math"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/must"
)

type receiveCounter struct {
	net.Conn
	bytes *atomic.Int64
}

func (c receiveCounter) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func TestRareKeyTransfersAThousandthWithoutAnIndex(t *testing.T) {
	const batches = 4000
	n := newSearchNode(t, map[string]int32{"events": 1})
	l, records := n.openLog(kafka.TopicPartition{Topic: "events"}, math.MaxInt32), make([]record.Record, 16)
	value := make([]byte, 1000)
	for b := range batches {
		for i := range records {
			records[i] = record.Record{Timestamp: searchEpoch, Key: fmt.Append(nil, b, "-", i), Value: value}
		}
		l.append(0, record.None, records...)
	}
	size := must.Value(l.log.SizeBytes())
	must.Succeed(t, l.log.Close())
	address := n.start().Addr()
	for _, flags := range []string{"", "--from 2001-01-01 --isolation read_committed", "--newest"} {
		var received atomic.Int64
		var out, errs strings.Builder
		dial := kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return receiveCounter{conn, &received}, err
		})
		status := run(t, &cli.Env{Stdout: &out, Stderr: &errs, Now: time.Now, ClientOptions: []kgo.Opt{dial}},
			strings.Fields("log cat --explain --topic events --key-equals 100-3 --bootstrap-server "+address+" "+flags))
		t.Logf("%s: received %d of %d bytes; %s", flags, received.Load(), size, &errs)
		if status != 0 || !strings.HasPrefix(out.String(), "1603\t") || received.Load() > size/1000 {
			t.Errorf("%s: status %d, %.40q", flags, status, &out)
		}
	}
}

func TestKeyEqualsFindsEncodedKeys(t *testing.T) {
	keys := map[string][]byte{"text": []byte("4711"), "quoted": []byte(`"4711"`), "int": {0, 0, 0x12, 0x67},
		"avro": wireKey(1, "\x084711").Key, "copy": wireKey(1, "\x084711").Key, "proto": wireKey(2, "\x00\x08\xe7\x24").Key,
		"json": wireKey(3, `{ "id": 4711 }`).Key, "pair": wireKey(4, "\x02\xce\x49").Key, "lost": wireKey(9, "\x084711").Key}
	partitions := map[string]int32{"_schemas": 1, "mixed": 1, "migrated": 1}
	for topic := range keys {
		partitions[topic] = 1
	}
	n := newSearchNode(t, partitions)
	write := func(topic string, records ...record.Record) {
		l := n.openLog(kafka.TopicPartition{Topic: topic}, math.MaxInt32)
		for _, r := range records {
			l.append(0, record.None, r)
		}
		l.log.UpdateHighWatermark(l.log.EndOffset())
		l.rollAndIndex()
		must.Succeed(t, l.log.Close())
	}
	var registered []record.Record
	for i, s := range [][3]string{{"avro", "AVRO", `"string"`}, {"proto", "PROTOBUF", "message K { int64 id = 1; }"},
		{"json", "JSON", `{"type":"object","properties":{"id":{}}}`},
		{"pair", "AVRO", `{"type":"record","name":"k","fields":[{"name":"shop","type":"int"},{"name":"id","type":"int"}]}`},
	} {
		registered = append(registered, record.Record{Key: []byte(`{"keytype":"SCHEMA"}`), Value: fmt.Appendf(nil,
			`{"subject":"%s-key","version":1,"id":%d,"schemaType":%q,"schema":%q}`, s[0], i+1, s[1], s[2])})
	}
	write("_schemas", registered...)
	write("mixed", record.Record{Key: keys["lost"], Value: make([]byte, 100_000)},
		record.Record{Key: keys["avro"], Value: []byte("found")})
	write("migrated", wireKey(1, "\x06ann"), record.Record{Key: []byte("other"), Value: make([]byte, 100_000)},
		record.Record{Key: []byte("ann"), Value: []byte("found")})
	for topic, key := range keys {
		write(topic, record.Record{Key: []byte("other"), Value: make([]byte, 100_000)},
			record.Record{Key: key, Value: []byte("found")})
	}
	for _, source := range []string{n.dir, "--bootstrap-server " + n.start().Addr()} {
		search := func(flags string, matches int, parts ...string) {
			t.Helper()
			out := expectLog(t, "cat --explain "+source+" --key-equals "+flags, 0, parts...)
			if strings.Count(out, "found") != matches {
				t.Errorf("%s: want %d matches, got\n%s", flags, matches, out)
			}
		}
		for _, topic := range []string{"text", "quoted", "int", "avro", "copy", "proto"} {
			search("4711 --decode --topic "+topic, 1, "used key index")
		}
		search(`{"shop":1,"id":4711} --decode --topic pair`, 1, "used key index", "the subject pair-key")
		expectOmitted(t, "undecoded", "every key must be read", "cat --key-equals 4711 --decode --topic mixed "+source)
		search("4711 --decode --topic json", 1, "used no index", "every key must be read")
		search("4711 --decode --topic text,pair,lost"+mayBePartial, 1, `as in {"shop":1,"id":4711}`, "no schema has the id 9")
		search("ann --topic migrated", 1, "used key index", "to find encoded keys too, add --decode")
		search("4711 --topic text,avro,quoted", 1, "avro-0: the search skips", "add --decode", `--key-equals '"4711"'`)
	}
}

func TestScanForANumberMentionsEncodedKeys(t *testing.T) {
	dir := logOf(t, 0, wireKey(2, "\x00\x08\xe7\x24"), record.Record{Key: []byte("4711")})
	if got, errs := search(t, dir, "--key-equals", "4711"); got != "1" || !strings.Contains(errs, "add --decode") {
		t.Errorf("got %s and %q", got, errs)
	}
}
