package clientconf

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
	"tidemark/internal/java/javaduration"
)

// Consumer holds the settings of a consumer.
type Consumer struct {
	Settings
	Classic   bool       // group.protocol is "classic"
	Share     bool       // the consumer is a share consumer
	reset     kgo.Offset // from auto.offset.reset
	balancers []kgo.GroupBalancer
}

// NewConsumer checks settings and warns about those without effect. The error is a [cli.Failure].
func NewConsumer(env *cli.Env, given cli.Properties) (*Consumer, error) {
	s, err := newSettings(env, cli.Consumer, config.ConsumerKeys(), given)
	if err != nil {
		return nil, err
	}
	c := &Consumer{Settings: s, Classic: strings.EqualFold(s.Text("group.protocol"), "classic")}
	if c.reset, err = c.resetOffset(); err != nil {
		return nil, err
	}
	if err := c.checkProtocol(); err != nil {
		return nil, err
	}
	if c.balancers, err = c.assignors(); err != nil {
		return nil, c.kind.ConstructorError(err)
	}
	if c.Int("heartbeat.interval.ms") >= c.Int("session.timeout.ms") {
		return nil, c.kind.ConstructorError(cli.BadArgument("Heartbeat must be set lower than the session timeout"))
	}
	c.warnUnused(nil)
	return c, nil
}

// resetOffset returns where to start if the group has no valid offset.
func (c *Consumer) resetOffset() (kgo.Offset, error) {
	policy := c.Text("auto.offset.reset")
	switch policy {
	case "latest":
		return kgo.NewOffset().AtEnd(), nil
	case "earliest":
		return kgo.NewOffset().AtStart(), nil
	case "none":
		return kgo.NewOffset().AtCommitted(), nil
	}
	if text, ok := strings.CutPrefix(policy, "by_duration:"); ok {
		if age, ok := javaduration.Parse(text); ok && age >= 0 {
			return kgo.NewOffset().AfterMilli(c.env.Now().Add(-age).UnixMilli()), nil
		}
	}
	return kgo.Offset{}, invalid("Invalid value %s for configuration auto.offset.reset: Invalid value `%s` for "+
		"configuration auto.offset.reset. The value must be either 'earliest', 'latest', 'none' or of the format "+
		"'by_duration:<PnDTnHnMn.nS.>'.", policy, policy)
}

// checkProtocol rejects the keys that belong to another group protocol.
func (c *Consumer) checkProtocol() error {
	forbidden := []string{"partition.assignment.strategy", "heartbeat.interval.ms", "session.timeout.ms"}
	if c.Classic {
		forbidden = []string{"group.remote.assignor"}
	}
	forbidden = slices.DeleteFunc(append(forbidden, "share.acknowledgement.mode", "share.acquire.mode"),
		func(key string) bool { return strings.TrimSpace(c.Given[key]) == "" })
	if len(forbidden) == 0 {
		return nil
	}
	return invalid("%s cannot be set when group.protocol=%s", strings.Join(forbidden, ", "),
		strings.ToUpper(c.Text("group.protocol")))
}

var classicAssignors = map[string]func() kgo.GroupBalancer{
	"org.apache.kafka.clients.consumer.RangeAssignor":             kgo.RangeBalancer,
	"org.apache.kafka.clients.consumer.RoundRobinAssignor":        kgo.RoundRobinBalancer,
	"org.apache.kafka.clients.consumer.StickyAssignor":            kgo.StickyBalancer,
	"org.apache.kafka.clients.consumer.CooperativeStickyAssignor": kgo.CooperativeStickyBalancer,
}

func (c *Consumer) assignors() (list []kgo.GroupBalancer, err error) {
	if !c.Classic {
		return []kgo.GroupBalancer{c.remoteAssignor()}, nil
	}
	for name := range strings.SplitSeq(c.Text("partition.assignment.strategy"), ",") {
		assignor := classicAssignors[name]
		if assignor == nil {
			f := cli.Fail(cli.ClassKafkaException, "%s ClassNotFoundException exception occurred", name)
			f.Cause = cli.Fail("java.lang.ClassNotFoundException", "%s", name)
			return nil, f
		}
		list = append(list, assignor())
	}
	return list, nil
}

func (c *Consumer) remoteAssignor() kgo.GroupBalancer {
	name := c.Text("group.remote.assignor")
	if name == "range" {
		return kgo.RangeBalancer()
	}
	if name != "" && name != "uniform" {
		c.warn("group.remote.assignor=%s is not supported in this tool, which uses uniform", name)
	}
	return kgo.StickyBalancer() // the library's name for "uniform"
}

// Options returns the connection and fetch options. The caller must apply max.poll.records.
func (c *Consumer) Options() []kgo.Opt {
	const defaultFrameBytes, shortestWait = 100 << 20, 10 * time.Millisecond
	fetchBytes := c.clamp("fetch.max.bytes", 1, maxFrameBytes/2)
	options := append(c.connectionOptions(),
		kgo.ConsumeResetOffset(c.reset), kgo.Rack(c.Text("client.rack")),
		kgo.RetryTimeout(max(c.Millis("default.api.timeout.ms"), time.Millisecond)), // 0 would mean no limit
		kgo.FetchMinBytes(int32(c.Int("fetch.min.bytes"))),
		kgo.FetchMaxBytes(int32(fetchBytes)), kgo.BrokerMaxReadBytes(int32(max(2*fetchBytes, defaultFrameBytes))),
		kgo.FetchMaxPartitionBytes(int32(c.clamp("max.partition.fetch.bytes", 1, maxFrameBytes))),
		kgo.FetchMaxWait(c.clampMillis("fetch.max.wait.ms", shortestWait, forever)),
	)
	if c.readsCommitted() {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.Bool("allow.auto.create.topics") {
		options = append(options, kgo.AllowAutoTopicCreation())
	}
	if !c.Bool("check.crcs") {
		options = append(options, kgo.DisableFetchCRCValidation())
	}
	return options
}

func (c *Consumer) readsCommitted() bool { return c.Text("isolation.level") == "read_committed" }

// NeedsGroup reports whether a setting was given that only a member of a group can apply.
func (c *Consumer) NeedsGroup() bool {
	return c.Bool("enable.auto.commit") || c.Text("auto.offset.reset") == "none" || slices.ContainsFunc([]string{
		"group.protocol", "group.instance.id", "partition.assignment.strategy", "session.timeout.ms",
		"heartbeat.interval.ms", "max.poll.interval.ms"}, c.Has)
}

// GroupOptions returns the options for joining the group. Auto-commit covers the offsets at which the consumer starts,
// and the records that the caller marks.
func (c *Consumer) GroupOptions() []kgo.Opt {
	commits := kgo.DisableAutoCommit()
	if c.Bool("enable.auto.commit") {
		commits = kgo.AutoCommitMarks()
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(c.Text("group.id")), kgo.Balancers(c.balancers...), commits,
		kgo.AutoCommitInterval(c.clampMillis("auto.commit.interval.ms", minTimeout, forever)),
		kgo.SessionTimeout(c.clampMillis("session.timeout.ms", minTimeout, forever)),
		kgo.HeartbeatInterval(c.clampMillis("heartbeat.interval.ms", time.Millisecond, forever)),
		kgo.RebalanceTimeout(c.clampMillis("max.poll.interval.ms", minTimeout, forever)),
	}
	if c.Bool("enable.auto.commit") && c.Text("auto.offset.reset") != "none" {
		options = append(options, kgo.OnOffsetsFetched(c.seekToStartOffsets))
	}
	if !c.Classic {
		options = append(options, kgo.ServerSideBalancer())
	}
	if c.Has("group.instance.id") {
		options = append(options, kgo.InstanceID(c.Text("group.instance.id")))
	}
	return options
}
