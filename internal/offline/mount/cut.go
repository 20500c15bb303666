package mount

import (
	"context"
	"encoding/binary"
	"errors"
	"sort"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
)

// sizeAtCut returns the length of the part of f that describes the offsets of a cut segment.
func sizeAtCut(ctx context.Context, r segment.Remote, suffix string, f segment.RemoteFile) (int64, error) {
	be := binary.BigEndian
	switch suffix {
	case layout.OffsetIndex:
		return entriesBelow(f, index.OffsetEntrySize, r.Next, func(e []byte) int64 { return r.Base + int64(be.Uint32(e)) })
	case layout.TimeIndex:
		return entriesBelow(f, index.TimeEntrySize, r.Next, func(e []byte) int64 { return r.Base + int64(be.Uint32(e[8:])) })
	case layout.TxnIndex: // the marker follows the version, the producer and the first offset
		return entriesBelow(f, index.TxnEntrySize, r.Next, func(e []byte) int64 { return int64(be.Uint64(e[2+8+8:])) })
	}
	return 0, errors.ErrUnsupported
}

// entriesBelow returns the bytes of the entries of an index whose offsets are below next.
func entriesBelow(f segment.RemoteFile, width, next int64, offsetOf func(entry []byte) int64) (size int64, err error) {
	entry := make([]byte, width)
	n := sort.Search(int(f.Size()/width), func(i int) bool {
		if err == nil {
			if read, readErr := f.ReadAt(entry, int64(i)*width); read < len(entry) {
				err = readErr
			}
		}
		return err != nil || offsetOf(entry) >= next
	})
	return int64(n) * width, err
}
