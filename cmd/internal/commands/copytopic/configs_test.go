package copytopic

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/offline/targetconfig"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

const day, month = 24 * time.Hour, 30 * 24 * time.Hour

func parseConfigs(text string) map[string]string {
	configs := map[string]string{}
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		configs[key] = value
	}
	return configs
}

// fillAged creates a topic whose partition 0 has a batch of each age. The keys are a, b, a and so on.
func (f *fixture) fillAged(topic, configs string, ages ...time.Duration) {
	must.Succeed(f.t, f.CreateTopic(f.t.Context(), topic, 2, parseConfigs(configs)))
	c := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i, age := range ages {
		f.produce(c, &kgo.Record{Topic: topic, Key: []byte{"ab"[i%2]}, Value: make([]byte, 400),
			Timestamp: time.Now().Add(-age)})
	}
}

func TestTargetConfigsAreChecked(t *testing.T) {
	const archive, compact = "retention.ms=-1", "cleanup.policy=compact"
	const appendTime, createTime = "message.timestamp.type=LogAppendTime", "message.timestamp.type=CreateTime"
	const anyTime = "message.timestamp.after.max.ms=9223372036854775807"
	const lag = "min.compaction.lag.ms=31536000000"
	type ages = []time.Duration
	for name, c := range map[string]struct {
		source, target, flags string
		ages                  ages
		fix                   string // empty if the copy succeeds
	}{
		"archive":                      {source: archive, ages: ages{month, 0}, fix: archive},
		"deletion is allowed":          {source: archive, ages: ages{month}, flags: "--allow-deletion"},
		"old records are skipped":      {source: archive, ages: ages{month, 0}, flags: "--start-offsets 0=1"},
		"old records are omitted":      {source: archive, ages: ages{month, 0}, flags: "--producer-offsets 0=1"},
		"new records are skipped":      {source: archive, ages: ages{0, month}, flags: "--start-offsets 0=1", fix: archive},
		"a new record comes first":     {source: archive, ages: ages{0, month}},
		"equal retention":              {ages: ages{7*24*time.Hour - 30*time.Minute}},
		"equal, overdue records":       {ages: ages{13 * day, 9 * day, 6*day + 2*time.Hour, 0}},
		"equal, both delete":           {ages: ages{7*day + 10*time.Minute, 0}},
		"equal, the source is overdue": {ages: ages{month, 0}, fix: archive},
		"equal, longer segments":       {source: "segment.ms=31536000000", ages: ages{month, 0}, fix: archive},
		"equal, shorter segments":      {target: "segment.ms=3600000", ages: ages{9 * day, 5 * day}, fix: archive},
		"equal, new record is skipped": {ages: ages{0, month}, flags: "--start-offsets 0=1", fix: archive},
		"equal, new record is omitted": {ages: ages{0, month}, flags: "--producer-offsets 0=1", fix: archive},
		"equal, old record is skipped": {ages: ages{8 * day, 7*day + 10*time.Minute, 0}, flags: "--start-offsets 0=1"},
		"equal, deletion is allowed":   {ages: ages{0, month}, flags: "--start-offsets 0=1 --allow-deletion"},
		"shorter lag":                  {source: compact + " " + lag, target: compact, ages: ages{0, 0, 0}, fix: lag},
		"shorter lag, distinct keys":   {source: compact + " " + lag, target: compact, ages: ages{0, 0}},
		"equal lag":                    {source: compact + " " + lag, target: compact + " " + lag, ages: ages{0, 0, 0}},
		"compacted source":             {source: compact, ages: ages{month}, fix: archive},
		"compaction uncovers":          {source: compact, target: compact + ",delete", ages: ages{0, month, 0}, fix: archive},
		"repeated keys":                {target: compact, ages: ages{0, 0, 0}, fix: "cleanup.policy=delete"},
		"distinct keys":                {target: compact, ages: ages{0, 0}},
		"compaction is allowed":        {target: compact, ages: ages{0, 0, 0}, flags: "--allow-deletion"},
		"too large":                    {target: "retention.bytes=1000", ages: ages{0, 0, 0}, fix: "retention.bytes=-1"},
		"small enough":                 {target: "retention.bytes=1000", ages: ages{0, 0}},
		"append time":                  {source: appendTime, target: appendTime, ages: ages{0}, fix: createTime},
		"new timestamps":               {source: archive, target: appendTime, ages: ages{month}, flags: "--new-timestamps"},
		"timestamps stay old":          {source: archive, ages: ages{month}, flags: "--new-timestamps", fix: archive},
		"nothing to copy":              {target: appendTime},
		"too new":                      {source: anyTime, ages: ages{0, -month}, fix: anyTime},
		"too old": {target: "message.timestamp.before.max.ms=3600000", ages: ages{0, 2 * time.Hour},
			fix: "message.timestamp.before.max.ms=9223372036854775807"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, parseConfigs(c.target))
			f.fillAged("aged", c.source, c.ages...)
			if c.fix == "" {
				f.succeeds("--topic aged " + c.flags)
				return
			}
			f.fails("--topic aged "+c.flags, "nothing was copied", " --alter --topic out --add-config "+c.fix+"\n")
			f.expectTarget()
		})
	}
}

func TestNewerTimestampsThatAreNotCopied(t *testing.T) {
	f := newFixture(t, nil)
	c := f.client(kgo.TransactionalID("t"))
	for _, age := range []time.Duration{month, 8 * day} {
		marked, batched := fmt.Sprint("marked", age), fmt.Sprint("batched", age)
		f.fillAged(marked, "")
		for range 3 {
			must.Succeed(t, c.BeginTransaction())
			f.produce(c, &kgo.Record{Topic: marked, Timestamp: time.Now().Add(-age)})
			must.Succeed(t, c.EndTransaction(t.Context(), kgo.TryCommit))
		}
		f.fails("--topic "+marked+" --isolation read_committed", "--add-config retention.ms=-1\n")

		f.fillAged(batched, "")
		f.produce(f.client(), &kgo.Record{Topic: batched}, &kgo.Record{Topic: batched, Timestamp: time.Now().Add(-age)})
		f.fails("--topic "+batched+" --start-offsets 0=1", "--add-config retention.ms=-1\n")
		f.expectTarget()
	}
}

// No client can see what keeps the old record in these sources.
func TestSourceSegmentThatOutlastsItsRetention(t *testing.T) {
	f := newFixture(t, nil)
	f.fillAged("trimmed", "", 0, month)
	var offsets kadm.Offsets
	offsets.AddOffset("trimmed", 0, 1, -1)
	must.Succeed(t, must.Value(f.admin.DeleteRecords(t.Context(), offsets)).Error())
	f.fillAged("altered", "segment.ms=31536000000", month, 0)
	must.Value(f.admin.AlterTopicConfigsState(t.Context(), nil, "altered"))
	for _, topic := range []string{"trimmed", "altered"} {
		f.fails("--topic "+topic, "--add-config retention.ms=-1\n")
	}
	f.expectTarget()
}

func TestOldValuesThatOnlyMarkersProtect(t *testing.T) {
	const configs = "cleanup.policy=compact min.compaction.lag.ms=86400000"
	type ages = []time.Duration
	for name, c := range map[string]struct {
		ages    ages
		keys    string
		refused bool
	}{
		"old values":        {ages{month, month, month}, "kkk", true},
		"old and then new":  {ages{month, month, month, 0}, "kkkk", true},
		"distinct keys":     {ages{month, month, month}, "abc", false},
		"new values":        {ages{0, 0, 0}, "kkk", false},
		"new and then old":  {ages{0, month, month}, "kkk", false},
		"in a late segment": {ages{2 * day, 2 * day, 0}, "kkk", false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, parseConfigs(configs))
			f.fillAged("marked", configs)
			client := f.client(kgo.TransactionalID("t"))
			for i, age := range c.ages {
				must.Succeed(t, client.BeginTransaction())
				f.produce(client, &kgo.Record{Topic: "marked", Key: []byte{c.keys[i]}, Value: []byte("v"),
					Timestamp: time.Now().Add(-age)})
				must.Succeed(t, client.EndTransaction(t.Context(), kgo.TryCommit))
			}
			const flags, fix = "--topic marked --isolation read_committed", "min.compaction.lag.ms=9223372036854775807"
			if c.refused {
				f.fails(flags, "--add-config "+fix+"\n")
				f.fillAged("fixed", "cleanup.policy=compact "+fix)
				f.succeeds(flags + " --as fixed")
			} else {
				f.succeeds(flags)
			}
		})
	}
}

// The first segment of the source stays for another day, because it ends with a record that is six days old.
func TestMergedBatchesEndWithTheirSegment(t *testing.T) {
	f := newFixture(t, nil)
	ages := append(slices.Repeat([]time.Duration{13 * day}, maxSmallBatches+1), 6*day+time.Hour, 0)
	f.fillAged("aged", "", ages...)
	data := t.TempDir()
	target := tidemarktest.Start(t, tidemarktest.Options{Dir: data})
	must.Succeed(t, target.CreateTopic(t.Context(), "out", 2, nil))
	f.succeeds("--topic aged --bootstrap-server " + target.Addr())
	dir := filepath.Join(data, "out-0")
	if _, err := os.Stat(filepath.Join(dir, fmt.Sprintf("%020d.log", len(ages)-1))); err != nil {
		t.Errorf("the second segment does not begin with the last record: %v", must.Value(filepath.Glob(dir+"/*.log")))
	}
}

func TestAppendKeepsTheRecordsOfTheTarget(t *testing.T) {
	const limit = "retention.bytes=10000" // 21 batches
	for name, c := range map[string]struct {
		source, flags   string
		existing, added int
		refused         bool
	}{
		"both fit":            {existing: 10, added: 10},
		"only one fits":       {existing: 15, added: 15, refused: true},
		"equal limits":        {source: limit, existing: 15, added: 15, refused: true},
		"few at the limit":    {existing: 25, added: 2},
		"many at the limit":   {existing: 25, added: 15, refused: true},
		"deletion is allowed": {existing: 15, added: 15, flags: "--allow-deletion"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.fillAged("full", limit, make([]time.Duration, c.existing)...)
			f.fillAged("aged", c.source, make([]time.Duration, c.added)...)
			flags := "--topic aged --as full --append " + c.flags
			if c.refused {
				f.fails(flags, "records that the topic already has", "--add-config retention.bytes=-1\n")
			} else {
				f.succeeds(flags)
			}
		})
	}
}

func TestShortLivedTombstones(t *testing.T) {
	f := newFixture(t, parseConfigs("cleanup.policy=compact delete.retention.ms=0"))
	f.fillAged("aged", "cleanup.policy=compact", 0)
	f.produce(f.client(), &kgo.Record{Topic: "aged", Key: []byte("gone")})
	f.fails("--topic aged", "--add-config delete.retention.ms=86400000\n")
}

func TestFixNamesEachConfigOnce(t *testing.T) {
	topic := targetconfig.Topic{Configs: parseConfigs("cleanup.policy=compact retention.ms=1000 retention.bytes=-1"),
		Source: targetconfig.Source{Configs: parseConfigs("cleanup.policy=delete")}, Now: time.Now()}
	records := targetconfig.Records{Compactable: true, NullKeys: true}
	records.AddTimestamp(0)
	text := refusal("configs", "t", topic.ToKeep(records), topic.ToAccept(records)).Error()
	for _, want := range []string{"without a key", "retention.ms=1000 would delete records",
		"--add-config cleanup.policy=delete,retention.ms=-1,retention.bytes=-1\n",
		"--add-config cleanup.policy=compact,retention.ms=1000,retention.bytes=-1\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from: %s", want, text)
		}
	}
}

func TestFixHasTheConnectionFlags(t *testing.T) {
	f := newFixture(t, nil)
	f.fillAged("aged", "retention.ms=-1", month)
	file := filepath.Join(t.TempDir(), "a$b.properties")
	must.Succeed(t, os.WriteFile(file, nil, 0o600))
	f.fails("--topic aged --command-config "+file,
		fmt.Sprintf("run: tidemark kafka-configs --bootstrap-server %s --command-config '%s' --alter", f.Addr(), file))
}

func TestConfigsThatMayNotBeDescribed(t *testing.T) {
	f := newFixture(t, nil)
	f.fillAged("aged", "retention.ms=-1", month)
	f.Inject(kmsg.DescribeConfigs, tidemarktest.Fault{Topic: "aged", Err: kerr.TopicAuthorizationFailed})
	f.fails("--topic aged", "retention.ms=604800000 would delete records")
	f.Inject(kmsg.DescribeConfigs, tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed})
	f.fails("--topic aged --allow-deletion", "needs DescribeConfigs")
	f.succeeds("--topic aged --allow-deletion --new-timestamps")
}

func TestResumedCopyChecksTheCopiedRecords(t *testing.T) {
	f := newFixture(t, parseConfigs("retention.ms=-1 max.message.bytes=500"))
	f.fillAged("aged", "retention.ms=-1", month, 0, 0)
	f.interrupt(kmsg.Produce, request(2), false, "--topic aged")
	must.Value(f.admin.AlterTopicConfigsState(t.Context(), nil, "out"))
	f.fails("--topic aged", "--add-config retention.ms=-1")
}

// Without a metadata log, the broker reports the default retention, which is the same as the target's.
func TestReadOnlySourceHasNoRetention(t *testing.T) {
	f := newFixture(t, nil)
	dir := t.TempDir()
	source := &fixture{t: t, Broker: tidemarktest.Start(t, tidemarktest.Options{Dir: dir})}
	source.fillAged("in", "retention.ms=-1", month)
	must.Succeed(t, source.Close())
	saved := t.TempDir()
	must.Succeed(t, os.Rename(filepath.Join(dir, "in-0"), filepath.Join(saved, "in-0")))
	b := must.Value(broker.Start(t.Context(), broker.Options{ReadOnly: []string{saved},
		Properties: map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}}))
	defer func() { must.Succeed(t, b.Stop(context.Background())) }()
	f.fails("--from "+b.Addresses()[0], "--add-config retention.ms=-1")
}

func TestProducerOffsets(t *testing.T) {
	f := newFixture(t, nil)
	must.Succeed(t, f.CreateTopic(t.Context(), "mixed", 2, nil))
	clients := []*kgo.Client{f.client(), f.client(), f.client(kgo.DisableIdempotentWrite())}
	var all []*kgo.Record
	for i := range 9 {
		all = append(all, &kgo.Record{Topic: "mixed", Value: fmt.Append(nil, i)})
		f.produce(clients[i%3], all[i])
	}
	f.fails("--topic mixed --producer-offsets 0:x=1", "is not valid")
	f.fails("--topic mixed --producer-offsets 2=1", "no partition 2")
	f.succeeds(fmt.Sprintf("--topic mixed --start-offsets 0=1 --producer-offsets 0=4,0:%d=0,0:%d=5", all[0].ProducerID,
		all[1].ProducerID), "in --producer-offsets are skipped")
	f.expectTarget("3", "5", "6", "7", "8")
}
