package objects_test

import (
	"bytes"
	"errors"
	"fmt"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
)

func (s *sample) withKeyIndex(size int) *sample {
	var file []byte
	for len(file) < size {
		file = fmt.Append(file, "plain text ", len(file))
	}
	s.files[layout.KeyIndex] = file[:size]
	return s
}

func TestKeyIndexFollowsItsSegment(t *testing.T) {
	for _, l := range tiertest.Layouts {
		for _, size := range []int{20, 4096, 4097, 300_000} {
			b := newBucket(t)
			store := tiertest.Open(t, b, l.Settings(t, 4<<20))
			s := newSample(t, shapes[2]...).withKeyIndex(size).upload(t, store)
			encrypted := !bytes.Contains(get(t, b, store.Keys(s.Segment).KeyIndex), []byte("plain text"))
			if encrypted != (l == tiertest.Encrypted || l == tiertest.Both) {
				t.Errorf("%s: encrypted is %v", l, encrypted)
			}

			ctx, meter := bucket.Measure(t.Context())
			f, err := store.Files(s.Segment).Open(ctx, layout.KeyIndex)
			must.Succeed(t, err)
			if _, err := f.ReadAt(make([]byte, 1), int64(size/2)); err != nil || meter.Bytes.Load() > 6<<10 {
				t.Errorf("%s: reading one of %d bytes downloads %d: %v", l, size, meter.Bytes.Load(), err)
			}
			got, err := store.ReadFile(ctx, s.Segment, layout.KeyIndex)
			if err != nil || !bytes.Equal(got, s.files[layout.KeyIndex]) {
				t.Errorf("%s: %d bytes differ from the %d that were uploaded: %v", l, len(got), size, err)
			}

			must.Succeed(t, store.Delete(ctx, s.Segment))
			if left := must.Value(b.List(ctx, bucket.Query{})); len(left) > 0 {
				t.Errorf("%s: the deletion leaves %v", l, left)
			}
		}
	}
}

// Kafka's plugin knows only these objects.
func TestKeyIndexChangesNoOtherObject(t *testing.T) {
	without, with := newBucket(t), newBucket(t)
	store := tiertest.Open(t, without, tier.Settings{})
	s := newSample(t, shapes[2]...).upload(t, store).withKeyIndex(100).upload(t, tiertest.Open(t, with, tier.Settings{}))
	keys := store.Keys(s.Segment)
	for _, key := range []string{keys.Log, keys.Indexes, keys.Manifest} {
		if !bytes.Equal(get(t, without, key), get(t, with, key)) {
			t.Errorf("%s differs", key)
		}
	}
}

// An alert fires on failed downloads, so a search in a topic without key indexes must not cause any.
func TestMissingKeyIndexIsNoFailure(t *testing.T) {
	var stats bucket.Stats
	store := tiertest.Open(t, bucket.WithStats(newBucket(t), &stats), tier.Settings{})
	s := newSample(t, shapes[2]...).upload(t, store)
	for range 2 {
		if got, err := store.ReadFile(t.Context(), s.Segment, layout.KeyIndex); len(got) > 0 || err != nil {
			t.Errorf("read %d bytes: %v", len(got), err)
		}
	}
	if stats.Put.Requests.Load() != 3 || stats.Get.Requests.Load() != 1 || stats.Get.Errors.Load() != 0 {
		t.Errorf("%d uploads, %d downloads, last failure %v", stats.Put.Requests.Load(), stats.Get.Requests.Load(),
			stats.LastFailure())
	}
}

func TestCorruptKeyIndexObject(t *testing.T) {
	b, settings := newBucket(t), tiertest.Encrypted.Settings(t, chunkBytes)
	writer := tiertest.Open(t, b, settings)
	s := newSample(t, shapes[2]...).withKeyIndex(5000).upload(t, writer)
	key := writer.Keys(s.Segment).KeyIndex
	intact := get(t, b, key)
	flip := func(pos int) []byte {
		changed := bytes.Clone(intact)
		changed[pos] ^= 0x80
		return changed
	}
	for name, content := range map[string][]byte{"empty": nil, "half a header": intact[:20], "truncated": intact[:4500],
		"magic": flip(0), "segment id": flip(8), "negative size": flip(24), "huge size": flip(25), "chunk": flip(100)} {
		put(t, b, key, content)
		_, err := tiertest.Open(t, b, settings).ReadFile(t.Context(), s.Segment, layout.KeyIndex)
		if !errors.Is(err, objects.ErrCorrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
