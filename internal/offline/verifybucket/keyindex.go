package verifybucket

import (
	"context"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index/keyindex"
)

// A key index is optional. It is counted and removed with its segment, but never decides whether that is intact.

// onlyKeyIndex reports whether the segment was deleted by a broker that does not know key indexes, such as Kafka.
func (c *remoteSegment) onlyKeyIndex() bool { return c.keyIndex != nil && !c.hasObjects() }

const leftoverKeyIndex = "orphaned key index: its segment was deleted, probably by Kafka"

// readKeyIndex verifies the checksums of the segment's key index. It returns only failures of object storage.
func (d *deepCheck) readKeyIndex(ctx context.Context) error {
	if d.current.keyIndex == nil {
		return nil
	}
	f, err := d.Store.Files(d.current.Segment).Open(ctx, layout.KeyIndex)
	if err == nil && f.Size() > 0 {
		var index *keyindex.Index
		if index, err = keyindex.Open(f, f.Size()); err == nil {
			err = index.Verify()
		}
	}
	switch {
	case err == nil || isInaccessible(err):
	case StoreFailed(ctx, err):
		return err
	default:
		d.badKeyIndex = err
	}
	return nil
}

func (d *deepCheck) reportKeyIndex() {
	if d.badKeyIndex == nil {
		return
	}
	d.report(d.id, d.displayKey(d.current.keyIndex.Key), verify.Finding{Severity: verify.Warning, Kind: ObjectCorrupt,
		Offset: d.current.StartOffset, What: "corrupt key index: " + d.badKeyIndex.Error(),
		Breaks: "a search by key may have to read the whole segment", Repair: "none needed; you may delete the object"})
}
