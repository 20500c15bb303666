//go:build long

package api

import (
	"strconv"
	"testing"

	"tidemark/internal/kafka"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A search through the earlier topics would not end within the time limit of the tests.
func TestResponsesAboutOffsetsFindEachOfManyTopics(t *testing.T) {
	const topics = 500_000
	commit := commitResults{response: &kmsg.OffsetCommitResponse{Version: 8}}
	deletion := deletionResults{response: &kmsg.OffsetDeleteResponse{}}
	for i := range topics + 1 {
		name := strconv.Itoa(i % topics)
		commit.set(name, kafka.UUID{byte(i / topics)}, 0, none) // before v10, the id does not count
		deletion.set(name, 0, none)
	}
	if all := commit.response.Topics; len(all) != topics || len(all[0].Partitions) != 2 {
		t.Errorf("OffsetCommit: %d topics, the first is %+v", len(all), all[0])
	}
	if all := deletion.response.Topics; len(all) != topics || len(all[0].Partitions) != 2 {
		t.Errorf("OffsetDelete: %d topics, the first is %+v", len(all), all[0])
	}
}
