package copytopic

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker/ids"
	"tidemark/record"
)

// checkpoint is the progress of one partition. It is saved before each batch is sent, so that batch is the only one
// whose outcome a later run has to find out.
type checkpoint struct {
	// Start and Next are source offsets. The records in [Start, Next) have been copied to the target.
	Start       int64         `json:"start"`
	Next        int64         `json:"next"`
	Records     int64         `json:"records"`
	Uncommitted bool          `json:"readUncommitted"`
	Producer    *producer     `json:"producer"`
	Pending     *pendingBatch `json:"pending,omitempty"`
	// TargetOffset is the expected offset of the next batch in the target topic, unless other clients write too.
	TargetOffset int64 `json:"targetOffset"`
	// The target partition began at TargetStart, and has the first Leading records there, before any of another client.
	TargetStart int64 `json:"targetStart,omitempty"`
	Leading     int64 `json:"leading,omitempty"`
	// State is set in partition 0 by [Import.SaveState].
	State json.RawMessage `json:"state,omitempty"`
}

// pendingBatch is a batch without an acknowledgement. It starts at checkpoint.Next.
type pendingBatch struct {
	End     int64 `json:"end"` // a source offset
	Records int32 `json:"records"`
}

// acknowledge records that the pending batch was written to the target topic at the given offset.
func (c *checkpoint) acknowledge(offset int64) {
	records := c.Pending.Records
	if offset == c.TargetStart+c.Records {
		c.Leading += int64(records)
	}
	c.Next, c.Records, c.TargetOffset = c.Pending.End, c.Records+int64(records), offset+int64(records)
	c.Pending = nil
	if c.Producer.idempotent() {
		c.Producer.Sequence = record.AddSequence(c.Producer.Sequence, records)
	}
}

// checkpointStore keeps the checkpoints of one copy, by partition.
type checkpointStore interface {
	load(ctx context.Context) (map[int32]checkpoint, error)
	save(ctx context.Context, partition int32, c checkpoint) error
	clear(ctx context.Context) error
}

// newCheckpointStore uses the file if it has a name, and otherwise the group.
func newCheckpointStore(file, id string, group *groupStore) checkpointStore {
	if file != "" {
		return &fileStore{name: file, CopyID: id}
	}
	return group
}

// copyID identifies a copy by its two topics, independently of broker addresses.
func copyID(source, target *topic) string {
	origin := source.id.String() // the cluster id of a read-only broker can depend on its path
	// A read-only broker derives a missing topic id from the name, so unrelated topics can share that id.
	if source.id == (kadm.TopicID{}) || source.id == kadm.TopicID(ids.Derived("topic "+source.name)) {
		origin = source.cluster + "/" + source.name
	}
	return idFor(origin, target)
}

func idFor(origin string, target *topic) string {
	sum := sha256.Sum256([]byte(origin + target.id.String()))
	return fmt.Sprintf("%s-%x", target.name, sum[:6])
}
