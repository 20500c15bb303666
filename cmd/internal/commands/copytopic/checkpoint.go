package copytopic

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker/ids"
)

// copy-topic saves a checkpoint before each group of batches. A restore saves one only at the start of a partition that
// does not begin at offset 0, when it gets a new producer epoch, and at the end.

// checkpoint is the progress of one partition.
type checkpoint struct {
	// Start and Next are source offsets. The records in [Start, Next) have been copied to the target.
	Start       int64     `json:"start"`
	Next        int64     `json:"next"`
	Records     int64     `json:"records"`
	Uncommitted bool      `json:"readUncommitted"`
	Producer    *producer `json:"producer"` // is replaced rather than changed, because stores keep the pointer
	// Sent has the records from Next on that may or may not be in the target.
	Sent spans `json:"sent,omitempty"`
	// Pending is the form of Sent in 0.6.0 and earlier.
	Pending *pendingBatch `json:"pending,omitempty"`
	// TargetOffset is the expected offset of the next batch in the target topic, unless other clients write too.
	TargetOffset int64 `json:"targetOffset"`
	// TargetStart is the offset at which the target partition began. Leading is the number of copied records that
	// follow it directly, before any record of another client.
	TargetStart int64 `json:"targetStart,omitempty"`
	Leading     int64 `json:"leading,omitempty"`

	importState // only in partition 0 of an [Import]
}

// pendingBatch is a batch without an acknowledgement. It starts at checkpoint.Next.
type pendingBatch struct {
	End     int64 `json:"end"` // a source offset
	Records int64 `json:"records"`
}

// upgraded converts a checkpoint of an earlier release.
func (c checkpoint) upgraded() checkpoint {
	if c.Pending != nil {
		c.Sent = spans{{first: c.Next, end: c.Pending.End, records: c.Pending.Records}}
		c.Pending = nil
	}
	return c
}

// contiguous reports whether the target has no records of other clients between TargetStart and TargetOffset.
func (c *checkpoint) contiguous() bool { return c.TargetOffset == c.TargetStart+c.Records }

// advance records that the target has n more records, which end at a target offset. A negative n takes records back.
func (c *checkpoint) advance(n, targetEnd int64) {
	c.Records += n
	c.TargetOffset = targetEnd
	if c.contiguous() {
		c.Leading = c.Records
	}
	if c.Producer != nil {
		c.Producer = new(c.Producer.after(n))
	}
}

// checkpointStore keeps the checkpoints of one copy, by partition. It is safe for concurrent use.
type checkpointStore interface {
	load(ctx context.Context) (map[int32]checkpoint, error)
	save(ctx context.Context, changed map[int32]checkpoint) error
	clear(ctx context.Context) error
}

// newCheckpointStore uses the file if it has a name, and otherwise the group.
func newCheckpointStore(file, id string, group *groupStore) checkpointStore {
	if file != "" {
		return &fileStore{name: file, id: id}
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
