package tools

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/proc"
)

func TestShareAndStreamsTools(t *testing.T) {
	c := startToolbox(t, queueSettings())
	c.mask = maskWith(queueLines)
	c.directives = map[string]func(*broker, []string){"share-member": c.joinShare, "streams-members": c.joinStreams}
	c.runScript("queues.tsv")
}

// queueSettings make share and streams groups settle at once, and keep members that send no more heartbeats.
func queueSettings() map[string]string {
	settings := map[string]string{}
	for _, prefix := range []string{"group.share.", "group.streams."} {
		for key, value := range map[string]string{"heartbeat.interval.ms": "100", "min.heartbeat.interval.ms": "100",
			"session.timeout.ms": "3600000", "max.session.timeout.ms": "3600000", "assignment.interval.ms": "0"} {
			settings[prefix+key] = value
		}
	}
	settings["group.streams.initial.rebalance.delay.ms"] = "0"
	settings["share.coordinator.state.topic.num.partitions"] = "1"
	return settings
}

var (
	// queueMasks matches the address of a broker, and the times and rates of the perf test.
	queueMasks = regexp.MustCompile(`127\.0\.0\.1:\d+(?:( +)\(\d+\) *)?|` +
		`[\d-]{10} [\d:]{12}, [\d-]{10} [\d:]{12}(, [\d.]+), [\d.]+, [\d.]+(, \d+), \d+`)
	offsetList = regexp.MustCompile(`\{\d+(, \d+)*\}`)
	// clientLog matches what Kafka's consumer logs about its inner workings.
	clientLog = regexp.MustCompile(`\[ShareConsumer .*\(org\.apache\.kafka\.clients\.`)
)

// queueLines cuts the usage, which is in our own words, and sorts what Java lists in no fixed order.
func queueLines(text string) (kept []string) {
	for _, line := range toolboxLines(text) {
		if usageStart.MatchString(line) {
			return append(kept, "(usage)")
		}
		if before, states, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "Valid states are: "); ok {
			line = before + strings.Join(slices.Sorted(strings.SplitSeq(states, ", ")), ", ")
		}
		line = offsetList.ReplaceAllStringFunc(line, func(list string) string {
			return fmt.Sprint(slices.Sorted(strings.SplitSeq(strings.Trim(list, "{}"), ", ")))
		})
		if !clientLog.MatchString(line) {
			kept = append(kept, queueMasks.ReplaceAllString(line, "$1$2${3}0"))
		}
	}
	isFailure := func(line string) bool { return strings.HasPrefix(line, "* Group '") }
	if first := slices.IndexFunc(kept, isFailure); first >= 0 {
		end := first + 1
		for end < len(kept) && isFailure(kept[end]) {
			end++
		}
		slices.Sort(kept[first:end])
	}
	return kept
}

// heartbeatUntil sends heartbeats until one reports that the member has settled. The coordinator may still be loading.
func (c *comparison) heartbeatUntil(b *broker, heartbeat func(context.Context, *kgo.Client) (bool, error)) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.ClientID("a-client-with-a-long-name"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), proc.Timeout)
	defer cancel()
	for settled := false; !settled; time.Sleep(10 * time.Millisecond) {
		if settled, err = heartbeat(ctx, client); err != nil && !kerr.IsRetriable(err) || ctx.Err() != nil {
			c.t.Fatalf("%s: a member has not settled: %v", b.Name, err)
		}
	}
}

// joinShare adds a member to a share group, and waits until it has partitions of the topics.
func (c *comparison) joinShare(b *broker, args []string) {
	group, member, topics := args[0], args[1], args[2:]
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID, request.SubscribedTopicNames = group, member, topics
	c.heartbeatUntil(b, func(ctx context.Context, client *kgo.Client) (bool, error) {
		response, err := request.RequestWith(ctx, client)
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err != nil {
			return false, err
		}
		request.MemberEpoch = response.MemberEpoch
		return response.Assignment != nil && len(response.Assignment.TopicPartitions) == len(topics), nil
	})
}

// joinStreams adds members to a streams group, which leave again if their name is "gone". The topology reads q-two and
// q-same, and has the internal topics GROUP-r-repartition, GROUP-s-changelog and q-foreign, which all have two
// partitions.
func (c *comparison) joinStreams(b *broker, args []string) {
	group, members := args[0], args[1:]
	repartition, changelog := group+"-r-repartition", group+"-s-changelog"
	for _, topic := range []string{repartition, changelog} { // so that the number of epochs does not depend on timing
		c.setUp(b, "kafka-topics ADDR --create --topic %s --partitions 2", topic)
		c.setUp(b, "kafka-get-offsets ADDR --topic %s => :1:0", topic)
	}
	topology := &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"q-two", "q-same"}, RepartitionSinkTopics: []string{repartition}},
			{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: repartition}},
				StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog}, {Topic: "q-foreign"}}},
		}}
	var requests []*kmsg.StreamsGroupHeartbeatRequest
	for _, member := range members {
		r, none := kmsg.NewPtrStreamsGroupHeartbeatRequest(), []kmsg.TaskIDs{}
		r.Group, r.MemberID, r.ProcessID, r.RebalanceTimeoutMillis = group, member, new("process-of-"+member), 3_600_000
		r.Topology, r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = topology, none, none, none
		requests = append(requests, r)
	}
	c.heartbeatUntil(b, func(ctx context.Context, client *kgo.Client) (bool, error) {
		for _, r := range requests {
			if err := streamsHeartbeat(ctx, client, r); err != nil {
				return false, err
			}
		}
		state := c.run(parse("kafka-streams-groups ADDR --describe --state --group "+group), tidemarkTool, b)
		return strings.Contains(state.Stdout, "Stable"), nil
	})
	if members[0] == "gone" {
		c.heartbeatUntil(b, func(ctx context.Context, client *kgo.Client) (bool, error) {
			requests[0].MemberEpoch = -1
			err := streamsHeartbeat(ctx, client, requests[0])
			return err == nil, err
		})
	}
}

// streamsHeartbeat sends a request, and turns it into the next one of a member that takes on its tasks at once.
func streamsHeartbeat(ctx context.Context, client *kgo.Client, r *kmsg.StreamsGroupHeartbeatRequest) error {
	response, err := r.RequestWith(ctx, client.SeedBrokers()[0]) // the client does not route this request
	if err != nil {
		return err
	}
	if response.ErrorCode == 0 {
		r.MemberEpoch, r.Topology = response.MemberEpoch, nil
	}
	if response.ActiveTasks != nil {
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = response.ActiveTasks, response.StandbyTasks, response.WarmupTasks
	}
	return kerr.ErrorForCode(response.ErrorCode)
}
