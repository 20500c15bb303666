//go:build oracle

package relay

import (
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/ledger"
)

// earlyAccess has a test for each release that offers a type of group before its feature is on by default.
var earlyAccess = map[string]func(t *testing.T, version string){
	"3.7.0": earlyConsumerGroups,
	"3.8.1": earlyConsumerGroups,
	"3.9.2": earlyConsumerGroups,
	"4.1.1": func(t *testing.T, version string) {
		relayAll(t, version, installation{dirs: 1,
			format:   []string{"--feature", "share.version=1", "--feature", "streams.version=1"},
			warnings: []string{"unstable", "rebalance.protocols"},
			properties: map[string]string{"unstable.api.versions.enable": "true", "unstable.feature.versions.enable": "true",
				"group.coordinator.rebalance.protocols": "classic,consumer,streams"}}, "K T! K")
	},
}

// Kafka 3 offers the consumer protocol without group.version. Tidemark does not, but keeps the offsets of such groups,
// lets classic consumers continue them, and leaves records that this Kafka can load.
func earlyConsumerGroups(t *testing.T, version string) {
	warnings := []string{"new.enable", "type=consumer feature=group.version"}
	w, _ := install(t, version, installation{dirs: 1, warnings: warnings, properties: map[string]string{
		"group.coordinator.new.enable": "true", "group.coordinator.rebalance.protocols": "classic,consumer",
		"group.consumer.session.timeout.ms":     strconv.Itoa(sessionMs),
		"group.consumer.max.session.timeout.ms": strconv.Itoa(sessionMs)}})
	idle, left := &assignedGroup{w: w, name: "idle", beat: consumerBeat}, &assignedGroup{w: w, name: "left",
		beat: consumerBeat}
	successor := &classicGroup{w: w, name: left.name}
	for _, l := range legs("K T K") {
		w.legs++
		s := w.start(l)
		switch w.legs {
		case 1:
			w.create(s, &topic{name: groupTopic, partitions: 5})
			for _, g := range []*assignedGroup{idle, left} {
				g.change(s)
				g.commit(s, 7)
			}
			if err := consumerBeat(w, s, left.name, &assignee{id: left.members[0].id, epoch: -1}); err != nil {
				t.Fatal(err)
			}
		case 2:
			closedGroup{w, consumerBeat}.change(s)
			successor.change(s)
		case 3:
			idle.check(s)
			successor.check(s)
		}
		for _, name := range []string{idle.name, left.name} {
			offsets, err := kadm.NewClient(dial(t, s.Addr)).FetchOffsets(t.Context(), name)
			if got := offsets[groupTopic][0].At; err != nil || got != 7 {
				t.Errorf("%v: the offset of group %s is %d, want 7: %v", l, name, got, err)
			}
		}
		s.Stop(t)
		w.checkComplaints(s)
	}
}

// commit commits an offset of the first partition for the first member.
func (g *assignedGroup) commit(s *server, offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = g.name, g.members[0].id, g.members[0].epoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: groupTopic,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	answer := ledger.Ask[*kmsg.OffsetCommitResponse](g.w.t, s.Client, req)
	if err := kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode); err != nil {
		g.w.t.Fatalf("commit in %s: %v", g.name, err)
	}
}
