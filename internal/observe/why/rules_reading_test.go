package why

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/integrity/selfheal"
)

func TestMissingSegmentsWithoutALeaderNeedARestart(t *testing.T) {
	p := &partition{Profile: &inspect.Profile{Missing: []selfheal.OffsetSpan{{First: 0, Last: 34}}},
		state: &metadata.Partition{Replicas: []int32{2}, Directories: []kafka.UUID{kafka.DirLost}}}
	text := fmt.Sprint(*missingSegments(new(clusterState), p))
	if !strings.Contains(text, "--accept-lost-logs") || strings.Contains(text, "accept-loss") {
		t.Error(text)
	}
}
