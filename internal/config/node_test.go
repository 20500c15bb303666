package config

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/golden"

	"github.com/google/go-cmp/cmp"
)

// alone returns the node that runs without a server.properties, with props on top.
func alone(t *testing.T, props map[string]string) *Node {
	t.Helper()
	n, err := newAlone(props)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func newAlone(props map[string]string) (*Node, error) {
	all := map[string]string{"node.id": "1", "listeners": "PLAINTEXT://127.0.0.1:9092"}
	maps.Copy(all, props)
	FillStandalone(all)
	return NewNode(all)
}

func TestParseProperties(t *testing.T) {
	got, remarks, err := ParseProperties([]byte("a=1\nb=${env:X}\r\na=2\r\nc=\xe9\na=3"))
	if diff := cmp.Diff(map[string]string{"a": "3", "b": "${env:X}", "c": "é"}, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	if want := []string{"a is set again in line 3; the later value applies",
		"a is set again in line 5; the later value applies"}; !slices.Equal(
		remarks, want) {
		t.Errorf("remarks: %q", remarks)
	}
}

// Keys that have no effect cannot fill the memory.
func TestParsePropertiesKeepsFewUnknownKeys(t *testing.T) {
	var file strings.Builder
	for i := range 3 * maxUnknown {
		fmt.Fprintf(&file, "some.key.%d=1\n", i)
	}
	got, remarks, err := ParseProperties([]byte(file.String() + "num.partitions=3\n"))
	if err != nil || len(got) != maxUnknown+1 || got["num.partitions"] != "3" || len(remarks) != 1 ||
		!strings.HasPrefix(remarks[0], "2000 more unknown keys") {
		t.Errorf("%d keys, %q, %v", len(got), remarks, err)
	}
}

// A typo in a file must not leak a secret into the log, an error or a response.
func TestParsePropertiesShowsNoSecret(t *testing.T) {
	got, remarks, err := ParseProperties([]byte("ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIItopsecret/+a\n" +
		"MIItopsecret==\ntopsecret\n\"topsecret\";\nnum.partitions=\\\n 3\\\nssl.key.password=topsecret\nsuper.users=\n"))
	if err != nil || len(got) != 3 || len(remarks) != 4 || strings.Contains(strings.Join(remarks, ""), "topsecret") {
		t.Errorf("%v, %v, %v", got, remarks, err)
	}
	if _, err = newAlone(got); err == nil || strings.Contains(err.Error(), "topsecret") ||
		!strings.Contains(err.Error(), "num.partitions") {
		t.Errorf("got %v", err)
	}
	_, err = newAlone(settings("listeners=PLAINTEXT://:1ssl.key.password=topsecret"))
	if err == nil || strings.Contains(err.Error(), "topsecret") {
		t.Errorf("got %v", err)
	}
	_, _, err = ParseProperties([]byte("ssl.key.password=topsecret\\u12\n"))
	if err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("a broken escape: %v", err)
	}
}

func TestTopicDefaultsAreThoseOfTheLog(t *testing.T) {
	got, err := alone(t, nil).Topic(nil)
	if diff := cmp.Diff(commitlog.DefaultConfig(), got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

func TestTopicOverrides(t *testing.T) {
	n := alone(t, map[string]string{"log.segment.bytes": "2097152", "compression.type": "zstd"})
	got, err := n.Topic(map[string]string{
		"cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime", "internal.segment.bytes": "100",
		"unknown": "kept", "compression.type": "uncompressed", "min.cleanable.dirty.ratio": "0.1", "retention.ms": "-1",
	})
	want := commitlog.DefaultConfig()
	want.CleanupPolicy, want.MessageTimestampType = commitlog.CleanupCompact, record.LogAppendTime
	want.SegmentBytes, want.CompressionType = 100, commitlog.CompressionUncompressed
	want.MinCleanableDirtyRatio, want.RetentionMs = 0.1, -1
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	if _, err := n.Topic(map[string]string{"segment.bytes": "1"}); !errors.Is(err, ErrInvalidConfig) {
		t.Errorf("got %v", err)
	}
}

// The finest unit that is set counts; a dynamic one replaces them all.
func TestTimesInSeveralUnits(t *testing.T) {
	static := map[string]string{}
	retention := func(dynamic map[string]string) int64 {
		n, rejected := alone(t, static).WithDynamic(nil, dynamic)
		c, err := n.Topic(nil)
		if err != nil || rejected != nil {
			t.Fatal(err, rejected)
		}
		return c.RetentionMs
	}
	for _, step := range []struct {
		key, value string
		want       int64
	}{
		{"log.retention.hours", "2", 7200000},
		{"log.retention.minutes", "3", 180000},
		{"log.retention.ms", "4", 4},
		{"log.retention.ms", "-7", -1},
	} {
		static[step.key] = step.value
		if got := retention(nil); got != step.want {
			t.Errorf("%v: got %d, want %d", static, got, step.want)
		}
	}
	if got := retention(map[string]string{"log.retention.ms": "5"}); got != 5 {
		t.Errorf("dynamic: got %d", got)
	}
}

func TestWithDynamicLeavesOutWhatItCannotUse(t *testing.T) {
	n := alone(t, map[string]string{"log.segment.bytes": "2097152"})
	next, rejected := n.WithDynamic(
		map[string]string{"log.segment.bytes": "3145728", "listeners": "X://a:1", "node.id": "3", "log.roll.ms": "x"},
		map[string]string{"message.max.bytes": "7", "ssl.key.password": "p"})
	if len(rejected) != 4 {
		t.Errorf("refused %v", rejected)
	}
	c, err := next.Topic(nil)
	if err != nil || c.SegmentBytes != 3145728 || c.MaxMessageBytes != 7 {
		t.Errorf("got %+v, %v", c, err)
	}
	if c, err = n.Topic(nil); err != nil || c.SegmentBytes != 2097152 {
		t.Errorf("the first node changed: %+v, %v", c, err)
	}
	broken, rejected := next.WithDynamic(map[string]string{"log.roll.ms": "0"}, nil)
	if c, err = broken.Topic(nil); err != nil || c.SegmentBytes != 2097152 || len(rejected) != 1 {
		t.Errorf("got %+v, %v, %v", c, err, rejected)
	}
}

func TestUnknownKeysAreNamed(t *testing.T) {
	n := alone(t, map[string]string{
		"zoo": "1", "log.retention.msec": "1", "tidemark.open.files": "99", "listener.name.plaintext.max.connections": "1",
		"rsm.config.x": "1", "listener.name.plaintext.what": "1",
	})
	want := []string{"listener.name.plaintext.what", "log.retention.msec", "zoo"}
	if got := n.UnknownKeys(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestKeysWithoutEffectAreNamed(t *testing.T) {
	n := alone(t, map[string]string{
		"ssl.client.auth": "required", "ssl.provider": "BCJSSE", "allow.everyone.if.no.acl.found": "true",
		"metric.reporters": "org.apache.kafka.common.metrics.JmxReporter", "sasl.mechanism.inter.broker.protocol": "GSSAPI",
		"listener.name.plaintext.sasl.enabled.mechanisms": "PLAIN", "num.io.threads": "4", "log.retention.ms": "1",
		"remote.log.storage.system.enable": "false", "listener.name.x.scram-sha-256.sasl.jaas.config": "x",
	})
	want := []string{"ssl.provider"}
	if got := n.KeysWithoutEffect(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOwnKeysAreShownWhenSet(t *testing.T) {
	shown := func(n *Node) *Entry {
		for _, e := range n.DescribeBroker() {
			if e.Name == "tidemark.open.files" {
				return &e
			}
		}
		return nil
	}
	if e := shown(alone(t, nil)); e != nil {
		t.Errorf("not set: %+v", e)
	}
	e := shown(alone(t, map[string]string{"tidemark.open.files": "99"}))
	if e == nil || e.Sensitive || !e.ReadOnly || *e.Value != "99" || e.Source != SourceStaticBroker || e.Type != Int {
		t.Errorf("got %+v", e)
	}
}

func TestBroker(t *testing.T) {
	b := alone(t, map[string]string{
		"listeners":                      "PLAINTEXT://:9092,INNER://[::1]:9093",
		"advertised.listeners":           "PLAINTEXT://h:1,INNER://h:1",
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INNER:SSL",
		"inter.broker.listener.name":     "inner", "log.dirs": "/a, /b",
		"log.retention.check.interval.ms": "9223372036854775807",
		"connections.max.idle.ms":         "5000", "cordoned.log.dirs": "*", "max.connections.per.ip.overrides": "::1:7, h:8",
	}).Broker()
	want := []Listener{{"PLAINTEXT", "PLAINTEXT", "", 9092}, {"INNER", "SSL", "::1", 9093}}
	if diff := cmp.Diff(want, b.Listeners); diff != "" {
		t.Error(diff)
	}
	want = []Listener{{"PLAINTEXT", "PLAINTEXT", "h", 1}, {"INNER", "SSL", "h", 1}}
	if diff := cmp.Diff(want, b.AdvertisedListeners); diff != "" {
		t.Error(diff)
	}
	if b.InterBrokerListenerName != "INNER" || b.NodeID != 1 || b.OffsetsTopic.ReplicationFactor != 1 {
		t.Errorf("got %+v", b)
	}
	dirs := []string{"/a", "/b"}
	if !slices.Equal(b.LogDirs, dirs) || !slices.Equal(b.CordonedLogDirs, dirs) || b.MetadataLogDir != "/a" {
		t.Errorf("directories %v %v %s", b.LogDirs, b.CordonedLogDirs, b.MetadataLogDir)
	}
	if b.LogRetentionCheckInterval != math.MaxInt64 || b.ConnectionsMaxIdle != 5*time.Second {
		t.Errorf("times %v %v", b.LogRetentionCheckInterval, b.ConnectionsMaxIdle)
	}
	if diff := cmp.Diff(map[string]int32{"::1": 7, "h": 8}, b.MaxConnectionsPerIPOverrides); diff != "" {
		t.Error(diff)
	}
}

func TestInvalidStaticConfigs(t *testing.T) {
	for _, c := range []struct{ props, want string }{
		{"node.id=x", "Invalid value x for configuration broker.id: Not a number of type INT"},
		{"broker.id=2", "You must set `node.id` to the same value as `broker.id`."},
		{"process.roles=broker", "If using process.roles, either"},
		{"controller.quorum.voters=2@h:1", "the node id 1 must be included in the set of voters"},
		{"controller.quorum.voters=1@h:1", "controller.listener.names must contain at least one value appearing in"},
		{"controller.quorum.voters=1", "Invalid configuration value for controller.quorum.voters."},
		{"advertised.listeners=PLAINTEXT://0.0.0.0:1", "cannot use the nonroutable meta-address 0.0.0.0"},
		{"advertised.listeners=SSL://h:1", "inter.broker.listener.name must be a listener name defined in"},
		{"listeners=A://h:1", "No security protocol defined for listener A"},
		{"listeners=PLAINTEXT://h:1 SSL://h:1", "Each listener must have a different port"},
		{"tidemark.api.versions=x", "Invalid value x for configuration tidemark.api.versions: String must be one"},
		{"group.consumer.session.timeout.ms=1", "group.consumer.session.timeout.ms must be greater than or equal to"},
	} {
		name, text, _ := strings.Cut(c.props, "=")
		_, err := newAlone(map[string]string{name: strings.ReplaceAll(text, " ", ",")})
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.props, err, c.want)
		}
	}
	_, err := NewNode(nil)
	if err == nil || !strings.Contains(err.Error(), `Missing required configuration "process.roles"`) {
		t.Errorf("got %v", err)
	}
}

// The golden responses of Kafka to CreateTopics requests.
func TestCreateTopicConfigsOfGolden(t *testing.T) {
	v := Validator{func() *Node { return alone(t, nil) }}
	checked := 0
	for _, a := range golden.ErrorAnswers(t) {
		setting, ok := strings.CutPrefix(a.What, "create topic with ")
		if !ok {
			continue
		}
		checked++
		name, text, _ := strings.Cut(setting, "=")
		err := v.Validate(ownRelease, Resource{TopicResource, "t"}, map[string]string{name: text}, nil)
		if got := javaError(err); got != strings.TrimSpace(a.Answer) {
			t.Errorf("%s:\n\tgot  %s\n\twant %s", a.What, got, a.Answer)
		}
	}
	if checked < 15 {
		t.Errorf("only %d answers", checked)
	}
}

func javaError(err error) string {
	if err == nil {
		return "OK"
	}
	return "InvalidConfigurationException: " + err.Error()
}

func TestApply(t *testing.T) {
	current := map[string]string{"cleanup.policy": "compact", "retention.ms": "5"}
	for _, c := range []struct {
		change  Change
		want    string
		present bool
	}{
		{Change{"retention.ms", Set, "6"}, "6", true},
		{Change{"retention.ms", Delete, ""}, "", false},
		{Change{"cleanup.policy", Append, "delete,compact"}, "compact,delete", true},
		{Change{"cleanup.policy", Subtract, "compact"}, "", true},
		{Change{"leader.replication.throttled.replicas", Append, "0:1"}, "0:1", true},
	} {
		got, present, err := Apply(TopicResource, current, c.change)
		if got != c.want || present != c.present || err != nil {
			t.Errorf("%v: got %q %v %v", c.change, got, present, err)
		}
	}
	if got, _, err := Apply(TopicResource, nil, Change{"cleanup.policy", Append, "compact"}); got != "delete,compact" {
		t.Errorf("the default is not the start: %q %v", got, err)
	}
	if _, _, err := Apply(TopicResource, nil, Change{"retention.ms", 9, "1"}); !errors.Is(err, ErrInvalidRequest) {
		t.Errorf("got %v", err)
	}
}

func TestTopicNames(t *testing.T) {
	long := strings.Repeat("x", 250)
	for name, want := range map[string]string{
		"a.b_c-9": "", strings.Repeat("x", 249): "",
		"":    "the empty string is not allowed",
		"..":  "'..' is not allowed",
		"a b": "'a b' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'",
		long:  "the length of '" + long + "' is longer than the max allowed length 249",
	} {
		got, wantText := "", ""
		if err := CheckTopicName(name); err != nil {
			got = err.Error()
		}
		if want != "" {
			wantText = "Topic name is invalid: " + want
		}
		if got != wantText {
			t.Errorf("%.20s: got %s, want %s", name, got, wantText)
		}
	}
}

// Whatever a file holds, it is rejected or resolved, and what is resolved can be described.
func FuzzServerProperties(f *testing.F) {
	for _, name := range []string{"default", "rich"} {
		f.Add(readFile(f, "testdata", name, "server.properties"))
	}
	f.Add([]byte("listeners=://:1\nlog.cleaner.threads=0\ncontroller.quorum.voters=@@\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		props, _, err := ParseProperties(data)
		if err != nil {
			return
		}
		FillStandalone(props)
		n, err := NewNode(props)
		if err != nil {
			return
		}
		if got := n.DescribeBroker(); len(got) < 340 {
			t.Errorf("%d entries", len(got))
		}
		if _, err := n.Topic(props); err == nil {
			next, _ := n.WithDynamic(props, props)
			next.DescribeClusterDefault()
		}
	})
}
