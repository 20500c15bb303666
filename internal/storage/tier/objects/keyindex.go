package objects

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/download"
)

// Segments that were uploaded without a key index never get one. With compression or encryption, each match downloads a
// whole chunk. For an encrypted segment with a match, a broker also downloads the whole offset and time index.

// A key index is a separate object, because the manifest cannot describe it. A header takes the place of the manifest:
//
//	bytes  0          8            24             32
//	      | TMKEYOB1 | segment id | size (int64) | the file in chunks, each encrypted if the segment is
const (
	keyIndexMagic       = "TMKEYOB1"
	keyIndexHeaderBytes = 32
	// keyIndexChunkBytes is small because a lookup reads a few hundred bytes in each of several places.
	keyIndexChunkBytes = 4 << 10
	// maxKeyIndexBytes only keeps the positions from overflowing.
	maxKeyIndexBytes = 1 << 40
)

func keyIndexHeader(segment kafka.UUID, size int64) []byte {
	return binary.BigEndian.AppendUint64(append([]byte(keyIndexMagic), segment[:]...), uint64(size))
}

// keyIndexChunks implements [download.Blocks] for the chunks after the header.
type keyIndexChunks struct{ chunkIndex }

func newKeyIndexChunks(size, overhead int64) *keyIndexChunks {
	return &keyIndexChunks{chunkIndex{chunkBytes: keyIndexChunkBytes, fileBytes: size, overhead: overhead}}
}

func (c *keyIndexChunks) Start(n int) (original, stored int64) {
	original, stored = c.chunkIndex.Start(n)
	return original, keyIndexHeaderBytes + stored
}

func (u *upload) putKeyIndex(ctx context.Context) error {
	file := u.src.KeyIndex
	if file == nil || file.Size() == 0 {
		return nil
	}
	var body io.Reader = &exactReader{file: file}
	if u.key != nil {
		body = &encoder{from: body, left: file.Size(), chunkBytes: keyIndexChunkBytes, key: u.key}
	}
	chunks := newKeyIndexChunks(file.Size(), u.overhead())
	_, size := chunks.Start(chunks.count())
	return u.put(ctx, u.keys.KeyIndex, io.MultiReader(bytes.NewReader(keyIndexHeader(u.id, file.Size())), body), size)
}

// keyIndex returns the key index of the segment, or an empty part if it has none. Finding that out takes one request,
// whose result is cached: the object is uploaded before the manifest, so it cannot appear later.
func (f *files) keyIndex(ctx context.Context) (*download.Part, error) {
	s := f.store
	keys := f.store.Keys(*f.seg)
	o := &download.Object{Location: s.location(keys, keys.KeyIndex)}
	o.Store = bucket.Optional(o.Store)
	header, err := s.cache.Head(ctx, o.Location, keyIndexHeaderBytes)
	if err != nil || header == nil {
		return &download.Part{Object: o}, err
	}
	o.Size = int64(binary.BigEndian.Uint64(header[keyIndexHeaderBytes-8:]))
	if o.Size <= 0 || o.Size > maxKeyIndexBytes || !bytes.Equal(header, keyIndexHeader(f.seg.ID, o.Size)) {
		return nil, download.Failed(o.Shown, download.Corrupt(errors.New("it is not a key index of this segment")))
	}
	m, err := s.manifest(ctx, keys)
	if err != nil {
		return nil, err
	}
	if m.key != nil {
		key, err := m.key()
		if err != nil {
			return nil, download.Failed(o.Shown, err)
		}
		o.Decode = func(_ int, chunk []byte) ([]byte, error) { return key.open(chunk) }
	}
	o.Blocks = newKeyIndexChunks(o.Size, m.chunks.overhead)
	return &download.Part{Object: o, To: o.Size}, nil
}
