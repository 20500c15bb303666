package recordjson

import (
	"fmt"
	"strings"

	"tidemark/internal/storage/tier/state"
)

var remoteStates = []string{
	"COPY_SEGMENT_STARTED", "COPY_SEGMENT_FINISHED", "DELETE_SEGMENT_STARTED", "DELETE_SEGMENT_FINISHED",
}

// Remote shows a value of __remote_log_metadata. Kafka prints these as Java objects, not as JSON.
func Remote(value []byte) (string, error) {
	r, err := state.Decode(value)
	if err != nil {
		return "", err
	}
	s, custom := r.Segment, "Optional.empty"
	if s.Custom != nil {
		custom = fmt.Sprintf("Optional[CustomMetadata{%d bytes}]", len(s.Custom))
	}
	id := fmt.Sprintf("RemoteLogSegmentId{topicIdPartition=%s:%s, id=%s}", s.Partition.TopicID, s.Partition, s.ID)
	if r.Update {
		return fmt.Sprintf("RemoteLogSegmentMetadataUpdate{remoteLogSegmentId=%s, customMetadata=%s, state=%s, "+
			"eventTimestampMs=%d, brokerId=%d}", id, custom, remoteStates[s.State], s.EventTimestamp, s.BrokerID), nil
	}
	epochs := make([]string, len(s.Epochs))
	for i, e := range s.Epochs {
		epochs[i] = fmt.Sprintf("%d=%d", e.Epoch, e.StartOffset)
	}
	return fmt.Sprintf("RemoteLogSegmentMetadata{remoteLogSegmentId=%s, startOffset=%d, endOffset=%d, brokerId=%d, "+
		"maxTimestampMs=%d, eventTimestampMs=%d, segmentLeaderEpochs={%s}, segmentSizeInBytes=%d, customMetadata=%s, "+
		"state=%s, txnIdxEmpty=%t}", id, s.StartOffset, s.EndOffset, s.BrokerID, s.MaxTimestamp, s.EventTimestamp,
		strings.Join(epochs, ", "), s.SizeBytes, custom, remoteStates[s.State], s.NoAborts), nil
}
