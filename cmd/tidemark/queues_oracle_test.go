//go:build oracle

package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
	"tidemark/test/harness/proc"
)

// queueSettings make share and streams groups settle at once, and keep members that send no more heartbeats.
func queueSettings(settings map[string]string) map[string]string {
	for _, prefix := range []string{"group.share.", "group.streams."} {
		for key, value := range map[string]string{"heartbeat.interval.ms": "100", "min.heartbeat.interval.ms": "100",
			"session.timeout.ms": "3600000", "max.session.timeout.ms": "3600000", "assignment.interval.ms": "0"} {
			settings[prefix+key] = value
		}
	}
	settings["group.streams.initial.rebalance.delay.ms"] = "0"
	settings["share.coordinator.state.topic.num.partitions"] = "1"
	settings["offsets.retention.check.interval.ms"] = "86400000" // a check deletes empty groups without offsets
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

// queueLines cuts the usage, which is in our own words, and sorts what Java lists in the order of the moment.
func queueLines(lines []string) (kept []string) {
	for _, line := range lines {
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
	return kept
}

// beat sends heartbeats until the function reports that the member has settled. The coordinator may still be loading.
func (b *toolbox) beat(s *pair.Server, heartbeat func(context.Context, *kgo.Client) (bool, error)) {
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ClientID("a-client-with-a-long-name"))
	if err != nil {
		b.t.Fatal(err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), proc.Patience)
	defer cancel()
	for settled := false; !settled; time.Sleep(10 * time.Millisecond) {
		if settled, err = heartbeat(ctx, client); err != nil && !kerr.IsRetriable(err) || ctx.Err() != nil {
			b.t.Fatalf("%s: a member has not settled: %v", s.Name, err)
		}
	}
}

// joinShare adds a member to a share group, and waits until it has partitions of the topics.
func (b *toolbox) joinShare(s *pair.Server, group, member string, topics []string) {
	request := kmsg.NewPtrShareGroupHeartbeatRequest()
	request.GroupID, request.MemberID, request.SubscribedTopicNames = group, member, topics
	b.beat(s, func(ctx context.Context, client *kgo.Client) (bool, error) {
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
func (b *toolbox) joinStreams(s *pair.Server, group string, members []string) {
	repartition, changelog := group+"-r-repartition", group+"-s-changelog"
	for _, topic := range []string{repartition, changelog} { // so that the number of epochs does not depend on timing
		b.must("", "kafka-topics", "--bootstrap-server", s.Addr, "--create", "--topic", topic, "--partitions", "2")
		b.await(topic+":1:0", "kafka-get-offsets", "--bootstrap-server", s.Addr, "--topic", topic)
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
	b.beat(s, func(ctx context.Context, client *kgo.Client) (bool, error) {
		for _, r := range requests {
			if err := streamsHeartbeat(ctx, client, r); err != nil {
				return false, err
			}
		}
		state := ourTool(b.t, "kafka-streams-groups", "--bootstrap-server", s.Addr, "--describe", "--state", "--group", group)
		return strings.Contains(state.Stdout, "Stable"), nil
	})
	if members[0] == "gone" {
		b.beat(s, func(ctx context.Context, client *kgo.Client) (bool, error) {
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
