package catalog

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
)

// Deleter deletes the objects of one partition. Brokers and tools delete objects in no other way, and only [Authorize]
// creates one. Use it right away, because the owner can change.
type Deleter struct {
	store   *objects.Store
	self    Claim
	entries []Entry
}

// Authorize returns a deleter if the result of [List] shows that the cluster owns the partition, and otherwise a
// refusal.
func Authorize(store *objects.Store, self Claim, entries []Entry) (*Deleter, *Refusal) {
	if refusal := checkOwner(self, entries); refusal != nil {
		return nil, refusal
	}
	return &Deleter{store, self, entries}, nil
}

// TakingOver reports whether the bucket had a catalog of a former owner.
func (d *Deleter) TakingOver() bool {
	return slices.ContainsFunc(d.entries, func(e Entry) bool {
		_, other := d.self.classify(e)
		return other
	})
}

// DeleteSegment removes the objects of a segment.
func (d *Deleter) DeleteSegment(ctx context.Context, s tier.Segment) error {
	return d.store.Delete(ctx, s)
}

// DeleteObject removes one object.
func (d *Deleter) DeleteObject(ctx context.Context, key string) error {
	return d.store.Bucket().Delete(ctx, key)
}

// DeleteCatalogs removes the catalogs up to and including a leader epoch. It keeps any that have appeared since the
// listing.
func (d *Deleter) DeleteCatalogs(ctx context.Context, lastEpoch int32) error {
	for _, e := range d.entries {
		if e.LeaderEpoch > lastEpoch {
			break
		}
		if err := d.DeleteObject(ctx, Key(d.store.Prefix(), e.Partition, e.LeaderEpoch)); err != nil {
			return err
		}
	}
	return nil
}

// String describes the evidence, as a clause to embed in a message.
func (r *Refusal) String() string {
	writer := "a copy or a restore of this cluster"
	switch r.Reason {
	case CopiedNode:
		return "another node with a copy of the same log directories may still be running"
	case Unreadable:
		return fmt.Sprintf("a catalog is unreadable, so it counts as another cluster's (%v)", r.Err)
	case OtherCluster:
		writer = fmt.Sprintf("cluster %q", r.ClusterID)
	case LaterEpoch, SameEpoch, OtherUploads:
	}
	return fmt.Sprintf("%s wrote a catalog in leader epoch %d at %s", writer, r.LeaderEpoch,
		human.FormatTime(r.WrittenMs, time.UTC))
}
