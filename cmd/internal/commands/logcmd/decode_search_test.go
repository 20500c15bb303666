package logcmd

import (
	"bufio"
	"fmt"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestUndecodedRecordsAreOmitted(t *testing.T) {
	first, second := withField("t-value", 1, 1, "total"), withField("t-value", 2, 2, "total")
	second.forbidden = true
	registry := startRegistry(t, first, second)
	topics := map[string][]record.Record{
		"_schemas": schemaRecords(first, withField("guid-value", 1, 3, "a"), withField("short-key", 1, 4, "a")),
		"corrupt":  {{Value: wireKey(1, "\xf4").Key}, {Value: encoded250(1)}},
		"keys":     {{Key: encoded250(2)}},
		"short":    {wireKey(2, "abc")},
		"guid":     {{Value: []byte(wireGUID + "\x02")}},
		"header": {{Value: []byte{2},
			Headers: []record.RecordHeader{{Key: []byte("__value_schema_id"), Value: []byte{7}}}}},
	}
	for i := range 600 {
		topics["t"] = append(topics["t"], record.Record{Key: binaryKey(i), Value: encoded250(byte(1 + i/300))})
	}
	dir := writeTopics(t, topics)
	for _, source := range []string{registry.url, dir} {
		cat := "cat " + dir + " --schemas " + source + " --topic "
		const grep = ` --grep "total":250`
		registry.requests.Store(0)
		out, errs, status := callLog(t, cat+"t"+grep)
		if status != 1 || strings.Count(out, "\n") != 300 || strings.Contains(errs, "the key") ||
			!strings.Contains(errs, "the value at offset 300") || registry.requests.Load() > 30 {
			t.Errorf("%s: status %d after %d requests\n%s", source, status, registry.requests.Load(), errs)
		}
		for _, flags := range []string{"", " --last 5", " --sort time"} {
			expectLog(t, cat+"t --json --fail-if-partial"+grep+flags, 1, `"startOffset":300,"endOffset":600`, `"records":300`)
		}
		for _, flags := range []string{"corrupt" + grep, "corrupt --last 2" + grep, "header" + grep, "keys" + grep,
			"keys --key 250", "keys --key-equals 250", "keys --key-equals 250 --newest"} {
			expectOmitted(t, "undecoded", "1 record could not be decoded", cat+flags)
		}
		for _, flags := range []string{"t", "t --limit 300" + grep, "t --to 300 --grep none", "t --key none" + grep,
			"t --key-equals none", "corrupt --last 1" + grep, "keys --key-hex 00"} {
			expectComplete(t, cat+flags)
		}
	}
	for _, topic := range []string{"guid", "short"} { // only the subject shows that these are not plain binary data
		expectOmitted(t, "undecoded", "1 record", "cat --decode --grep none --topic "+topic, dir)
	}
}

func TestSubjectSelectsTheContext(t *testing.T) {
	const shared = "a/b c?%+.avsc"
	refersTo := func(subject string, id int, target string) registered {
		return registered{Subject: subject, Version: 1, ID: id, Schema: `"R"`,
			References: []registered{{Subject: target, Version: 1}}}
	}
	all := []registered{withField("refunds-value", 1, 1, "refunded"), withField(shared, 1, 2, "outer"),
		withField(":.shop:orders-value", 1, 1, "total"), withField(":.shop:"+shared, 1, 2, "inner"),
		refersTo(":.shop:within-value", 3, shared), refersTo("across-value", 3, ":.shop:"+shared),
		withField(":.shop:secret-value", 1, 1, "total"), withField(":.shop:named-shop.R", 1, 1, "total")}
	all[4].GUID, all[6].forbidden = textGUID, true
	topics := map[string][]record.Record{"_schemas": schemaRecords(all...), "guid": {{Value: []byte(wireGUID + "\x02")}}}
	for topic, id := range map[string]byte{"refunds": 1, "orders": 1, "within": 3, "across": 3, "copy": 2, "secret": 1,
		"named": 1} {
		topics[topic] = []record.Record{{Value: encoded250(id)}}
	}
	dir, url := writeTopics(t, topics), startRegistry(t, all...).url
	for _, source := range []string{dir, url, url + "/old", url + "/strict"} {
		const want = `{"inner":250} {"outer":250} {"inner":1} {"total":250} {"refunded":250} {"inner":250} `
		out, errs, _ := callLog(t, "cat --format raw --topic across,copy,guid,orders,refunds,within --schemas "+source, dir)
		if strings.ReplaceAll(out, "\n", " ") != want {
			t.Errorf("%s: got\n%s%s", source, out, errs)
		}
	}
	expectLog(t, "cat --decode --topic named "+dir, 0, "total")
	expectLog(t, "cat --topic named --schemas "+url+" "+dir, 0, "default context")
	expectOmitted(t, "undecoded", "HTTP 403", "cat --grep 250 --topic secret --schemas "+url, dir)
}

func TestKeySearchInALargeRegistry(t *testing.T) {
	all := []registered{withField("own-key", 1, 1, "id"), withField("own-key", 2, 2, "id"),
		withField("shop.Key", 1, 3, "number"), withField("middle-key", 1, 1, "id"), withField("moved-key", 1, 1, "id"),
		withField(":.shop:context-key", 1, 1, "order"), withField(":.shop:context-key", 2, 2, "order")}
	for id := 10; id < 100; id++ {
		all = append(all, withField(fmt.Sprint("table", id, "-key"), 1, id, "id"))
	}
	text, other := []byte("other"), wireKey(1, "\x02").Key
	keys := map[string][][]byte{
		"own": {other, encoded250(2), other}, "context": {other, encoded250(2), other},
		"text": {text, []byte("250"), text}, "binary": {binaryKey(0), []byte("250"), binaryKey(1)},
		"named": {other, encoded250(3), other}, "moved": {encoded250(3), other, other},
		"migrated": {encoded250(3), text, text}, "middle": {other, encoded250(3), other}}
	partitions := map[string]int32{}
	for topic := range keys {
		partitions[topic] = 1
	}
	n, registry := newSearchNode(t, partitions), startRegistry(t, all...)
	for topic, list := range keys {
		l := n.openLog(kafka.TopicPartition{Topic: topic}, math.MaxInt32)
		for _, key := range list {
			l.append(0, record.None, record.Record{Key: key, Value: make([]byte, 100_000)})
		}
		l.log.UpdateHighWatermark(l.log.EndOffset())
		l.rollAndIndex()
		must.Succeed(t, l.log.Close())
	}
	const index, scan = "used key index", "every key must be read"
	for _, source := range []string{n.dir, "--bootstrap-server " + n.start().Addr()} {
		cat := "cat --explain --key-equals 250 " + source + " --schemas " + registry.url + " --topic "
		for flags, want := range map[string]string{"own": index, "context": index, "text --fail-if-partial": index,
			"binary --fail-if-partial": index, "named": scan, "moved": scan, "migrated": scan,
			"middle --fail-if-partial": scan} {
			registry.requests.Store(0)
			if matches := strings.Count(expectLog(t, cat+flags, 0, want), "\n"); matches != 1 || registry.requests.Load() > 7 {
				t.Errorf("%s: %d matches after %d requests", flags, matches, registry.requests.Load())
			}
		}
		expectLog(t, cat+"middle", 0, "skips keys with a schema outside the subject middle-key")
		if matches := strings.Count(expectLog(t, cat+"* --fail-if-partial", 0), "\n"); matches != len(keys) {
			t.Errorf("%d matches in all topics", matches)
		}
	}
}

func TestFollowPicksUpNewSchemas(t *testing.T) {
	for _, source := range []string{"topic", "URL"} {
		t.Run(source, func(t *testing.T) {
			t.Parallel()
			client, flags := brokerWithTopics(t, 1, "t", "_schemas")
			registry := startRegistry(t)
			if source == "URL" {
				flags += " --schemas " + registry.url
			}
			produce := func(records ...*kgo.Record) {
				must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
			}
			register := func(s registered) {
				registry.register(s)
				produce(&kgo.Record{Topic: "_schemas", Key: s.record().Key, Value: s.record().Value})
			}
			register(withField("other-value", 1, 2, "unrelated"))
			register(withField(":.shop:t-value", 1, 1, "total"))
			var records []*kgo.Record
			for i := range 300 {
				records = append(records, &kgo.Record{Topic: "t", Key: binaryKey(i)})
			}
			produce(append(records, &kgo.Record{Topic: "t", Key: []byte("250"), Value: encoded250(3)},
				&kgo.Record{Topic: "t", Key: []byte("250"), Value: encoded250(1)})...)

			r, w, err := os.Pipe()
			must.Succeed(t, err)
			defer w.Close()
			defer r.Close()
			must.Succeed(t, r.SetReadDeadline(time.Now().Add(time.Minute)))
			var errs strings.Builder
			status, lines, now := make(chan int), bufio.NewReader(r), time.Now()
			go func() {
				clock := func() time.Time { now = now.Add(time.Minute); return now }
				status <- run(t, &cli.Env{Stdout: w, Stderr: &errs, Now: clock}, strings.Fields(
					"log cat --topic t --follow --decode --key-equals 250 --grep total --format raw --fail-if-partial"+flags))
			}()
			got := must.Value(lines.ReadString('\n'))
			byGUID := withField(":.shop:t-value", 4, 4, "total4")
			byGUID.GUID = textGUID
			for _, s := range []registered{withField(":.shop:t-value", 2, 2, "total2"),
				withField(":.shop:t-value", 3, 3, "total3"), byGUID, withField(":.shop:t-key", 1, 5, "id")} {
				register(s)
			}
			produce(&kgo.Record{Topic: "t", Key: []byte("250"), Value: encoded250(2)},
				&kgo.Record{Topic: "t", Key: encoded250(5), Value: encoded250(3)},
				&kgo.Record{Topic: "t", Key: encoded250(5), Value: []byte{2},
					Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte(wireGUID)}}})
			for range 3 {
				got += must.Value(lines.ReadString('\n'))
			}
			r.Close()
			const want = `{"total":250} {"total2":250} {"total3":250} {"total4":1} `
			if code := <-status; code != 1 || strings.ReplaceAll(got, "\n", " ") != want ||
				!strings.Contains(errs.String(), "1 record could not be decoded") {
				t.Errorf("status %d and\n%s%s", code, got, &errs)
			}
		})
	}
}
