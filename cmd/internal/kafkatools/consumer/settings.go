package consumer

import (
	"regexp"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
)

// usedSettings lists the consumer settings that this package supports.
var usedSettings = []string{
	"allow.auto.create.topics", "auto.offset.reset", "client.rack", "enable.auto.commit", "fetch.max.bytes",
	"fetch.max.wait.ms", "fetch.min.bytes", "group.id", "group.instance.id", "group.protocol", "group.remote.assignor",
	"heartbeat.interval.ms", "isolation.level", "max.partition.fetch.bytes", "max.poll.interval.ms", "max.poll.records",
	"partition.assignment.strategy", "session.timeout.ms",
}

// resetOffset returns where to start if the group has no valid offset.
func (c *consumer) resetOffset() (kgo.Offset, error) {
	policy := c.settings["auto.offset.reset"]
	switch policy {
	case "latest":
		return kgo.NewOffset().AtEnd(), nil
	case "earliest":
		return kgo.NewOffset().AtStart(), nil
	case "none":
		return kgo.NoResetOffset(), nil
	}
	if text, ok := strings.CutPrefix(policy, "by_duration:"); ok {
		if back, err := cli.ParseJavaDuration(text); err == nil && back >= 0 {
			return kgo.NewOffset().AfterMilli(c.env.Now().Add(-back).UnixMilli()), nil
		}
	}
	return kgo.Offset{}, cli.Fail(cli.ClassConfigException, "Invalid value %s for configuration auto.offset.reset: "+
		"Invalid value `%s` for configuration auto.offset.reset. The value must be either 'earliest', 'latest', 'none' or "+
		"of the format 'by_duration:<PnDTnHnMn.nS.>'.", policy, policy)
}

// sourceOptions say which topics, partitions and offsets to read, and as which group.
// Without a group of its own the tool reads all partitions itself, so that it needs no
// group coordinator.
func (c *consumer) sourceOptions() ([]kgo.Opt, error) {
	if c.partition >= 0 {
		start := kgo.NewOffset().At(c.offset)
		switch c.offset {
		case fromEarliest:
			start = kgo.NewOffset().AtStart()
		case fromLatest:
			start = kgo.NewOffset().AtEnd()
		}
		return []kgo.Opt{
			kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{c.topic: {c.partition: start}}),
		}, nil
	}
	options := []kgo.Opt{kgo.ConsumeTopics(c.topic)}
	if c.topic == "" {
		if _, err := regexp.Compile(c.include); err != nil {
			return nil, cli.Fail("java.util.regex.PatternSyntaxException", "%s", err)
		}
		options = []kgo.Opt{kgo.ConsumeRegex(), kgo.ConsumeTopics(`\A(?:` + c.include + `)\z`)}
	}
	if c.group == "" {
		return options, nil
	}
	options = append(options, kgo.ConsumerGroup(c.group), kgo.AutoCommitMarks())
	if !c.autoCommit() {
		options = append(options, kgo.DisableAutoCommit())
	}
	member, err := c.memberOptions()
	return append(options, member...), err
}

// assignors are Kafka's classic assignors by their class.
var assignors = map[string]func() kgo.GroupBalancer{
	"org.apache.kafka.clients.consumer.RangeAssignor":             kgo.RangeBalancer,
	"org.apache.kafka.clients.consumer.RoundRobinAssignor":        kgo.RoundRobinBalancer,
	"org.apache.kafka.clients.consumer.StickyAssignor":            kgo.StickyBalancer,
	"org.apache.kafka.clients.consumer.CooperativeStickyAssignor": kgo.CooperativeStickyBalancer,
}

// memberOptions are the settings of a group's member.
func (c *consumer) memberOptions() ([]kgo.Opt, error) {
	var options []kgo.Opt
	if strings.EqualFold(c.settings.Get("group.protocol", "classic"), "consumer") {
		balancer := kgo.StickyBalancer() // the client's name for the broker's assignor "uniform"
		if c.settings["group.remote.assignor"] == "range" {
			balancer = kgo.RangeBalancer()
		}
		options = append(options, kgo.ServerSideBalancer(), kgo.Balancers(balancer))
	} else {
		balancers, err := c.balancers()
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.Balancers(balancers...))
	}
	if id := c.settings["group.instance.id"]; id != "" {
		options = append(options, kgo.InstanceID(id))
	}
	for _, s := range []struct {
		key, def string
		option   func(time.Duration) kgo.GroupOpt
	}{
		{"session.timeout.ms", "45000", kgo.SessionTimeout}, {"heartbeat.interval.ms", "3000", kgo.HeartbeatInterval},
		{"max.poll.interval.ms", "300000", kgo.RebalanceTimeout},
	} {
		ms, err := cli.Number(c.settings, s.key, s.def, 1)
		if err != nil {
			return nil, err
		}
		options = append(options, s.option(time.Duration(ms)*time.Millisecond))
	}
	return options, nil
}

func (c *consumer) balancers() ([]kgo.GroupBalancer, error) {
	names := c.settings.Get("partition.assignment.strategy",
		"org.apache.kafka.clients.consumer.RangeAssignor,org.apache.kafka.clients.consumer.CooperativeStickyAssignor")
	var list []kgo.GroupBalancer
	for name := range strings.SplitSeq(names, ",") {
		name = strings.TrimSpace(name)
		make := assignors[name]
		if make == nil {
			return nil, cli.Fail(cli.ClassKafkaException, "%s ClassNotFoundException exception occurred", name)
		}
		list = append(list, make())
	}
	return list, nil
}
