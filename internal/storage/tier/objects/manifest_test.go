package objects_test

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
)

func frame(t *testing.T, content []byte) []byte {
	zip, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest))
	must.Succeed(t, err)
	return zip.EncodeAll(content, nil)
}

// allocated returns how much memory a function asks for.
func allocated(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestManifestThatLies(t *testing.T) {
	sizes := func(content []byte) string {
		return `Chunks":"` + base64.StdEncoding.EncodeToString(frame(t, content)) + `"`
	}
	const list, both = `Chunks":"[^"]*"`, `"originalChunkSize":.*?}`
	huge := `"originalChunkSize":1000000000,"originalFileSize":1000000000,"transformed`
	for _, c := range []struct {
		layout           tiertest.Layout
		old, lie, wanted string
	}{
		{tiertest.Plain, `"1"`, `"2"`, `version "2"`},
		{tiertest.Plain, `^.*$`, "", "bad manifest"},
		{tiertest.Plain, `^.*$`, "null", "version"},
		{tiertest.Plain, `$`, strings.Repeat(" ", 5<<20), "too large"},
		{tiertest.Plain, `chunkIndex`, `x`, "chunkIndex lacks"},
		{tiertest.Plain, `ChunkSize":4096`, `ChunkSize":0`, "chunkIndex lacks"},
		{tiertest.Plain, `FileSize":\d+`, `FileSize":-1`, "chunkIndex lacks"},
		{tiertest.Plain, `FileSize":\d+`, `FileSize":99999999999`, "originalFileSize"},
		{tiertest.Plain, `FileSize":\d+`, `FileSize":12289`, "do not match"},
		{tiertest.Plain, `FileSize":\d+`, `FileSize":16384`, "shorter than its manifest says"},
		{tiertest.Plain, `"compression":false`, `"compression":true`, "compression is true"},
		{tiertest.Plain, `"timestamp"`, `"x"`, "lacks an index"},
		{tiertest.Plain, `"position":80`, `"position":79`, "at position 79"},
		{tiertest.Plain, `"size":16`, `"size":-16`, "of -16 bytes"},
		{tiertest.Plain, `"size":16`, `"size":2000000000`, "shorter than its manifest says"},
		{tiertest.Encrypted, `"size":44`, `"size":2000000000`, "tidemark.remote.cache.bytes"},
		{tiertest.Encrypted, `"size":44`, `"size":28`, "of 28 bytes"},
		{tiertest.Encrypted, `first:`, `first`, "KEYID:BASE64"},
		{tiertest.Encrypted, `"aad":"[^"]*"`, `"aad":""`, "decryption failed"},
		{tiertest.Compressed, list, sizes(make([]byte, 64<<20)), "not a zstd frame of up to 21 bytes"},
		{tiertest.Compressed, list, sizes([]byte{0x7f, 0, 0, 0, 0, 0, 0, 0}), "does not list the 3 chunks"},
		{tiertest.Compressed, list, sizes([]byte{0, 0, 0, 3, 0, 0, 0, 0, 9, 1, 1, 0, 0, 0, 1}), "malformed"},
		{tiertest.Compressed, list, sizes(objects.EncodeSizes([]uint32{5, 1 << 31, 5})), "compressed to 2147483648"},
		{tiertest.Compressed, list, sizes(objects.EncodeSizes([]uint32{5, 5, 5})), "not a zstd frame"},
		{tiertest.Compressed, `ChunkSize":4096,"originalFileSize":\d+`, `ChunkSize":1,"originalFileSize":2000000000`,
			"too large"},
		{tiertest.Compressed, `FileSize":\d+`, `FileSize":12000`, "bytes"},
		{tiertest.Compressed, both, huge + sizes(objects.EncodeSizes([]uint32{500})) + "}", "tidemark.remote.cache.bytes"},
	} {
		b, settings := newBucket(t), c.layout.Settings(t, chunkBytes)
		store := tiertest.Open(t, b, settings)
		s := newSample(t, shapes[4]...).upload(t, store)
		key := store.Keys(s.Segment).Manifest
		put(t, b, key, regexp.MustCompile(c.old).ReplaceAllLiteral(get(t, b, key), []byte(c.lie)))
		s.SizeBytes = 0 // as from a listing
		var err error
		if n := allocated(func() { err = readStarts(t, store, s.Segment) }); n > 32<<20 {
			t.Errorf("%.80s: %d bytes allocated", c.lie, n)
		}
		wantError(t, err, c.wanted, strings.TrimSuffix(key, objects.ManifestSuffix))
	}
}

// readStarts reads the first 64 KiB of every file of a segment.
func readStarts(t *testing.T, store *objects.Store, seg tier.Segment) error {
	for _, suffix := range suffixes {
		f, err := store.Files(seg).Open(t.Context(), suffix)
		if err == nil {
			_, err = f.ReadAt(make([]byte, 64<<10), 0)
		}
		if err != nil && err != io.EOF {
			return err
		}
	}
	return nil
}

func TestChunkThatUnpacksToMoreIsRejected(t *testing.T) {
	b := newBucket(t)
	store := tiertest.Open(t, b, tier.Settings{Compress: true})
	s := newSample(t, 50_000).upload(t, store)
	key := store.Keys(s.Segment).Log
	put(t, b, key, append(frame(t, make([]byte, 64<<20)), make([]byte, 50_000)...))
	var err error
	if n := allocated(func() { err = s.check(t.Context(), store) }); n > 4<<20 || !errors.Is(err, objects.ErrCorrupt) {
		t.Errorf("%d bytes allocated, %v", n, err)
	}
}

func TestManifestMustBeThatOfItsSegment(t *testing.T) {
	b := newBucket(t)
	store := tiertest.Open(t, b, tier.Settings{})
	s, other := newSample(t, 70).upload(t, store), newSample(t, 71).upload(t, store)
	put(t, b, store.Keys(s.Segment).Manifest, get(t, b, store.Keys(other.Segment).Manifest))
	_, err := store.Manifest(t.Context(), s.Segment)
	wantError(t, err, "another segment", other.ID.String())
	wantError(t, s.check(t.Context(), store), "a log of 71 bytes, but the segment has 70")
}

func TestManifestOfVeryManyChunks(t *testing.T) {
	store := tiertest.Open(t, newBucket(t), tier.Settings{Compress: true, ChunkBytes: 5})
	s := newSample(t, 100_000).upload(t, store)
	for _, want := range []int64{2, 0} {
		ctx, meter := bucket.Measure(t.Context())
		if _, err := store.Files(s.Segment).Open(ctx, layout.Log); err != nil || meter.Requests.Load() != want {
			t.Errorf("%d requests, want %d; %v", meter.Requests.Load(), want, err)
		}
	}
	must.Succeed(t, s.check(t.Context(), store))
}

func TestSizesOfChunksInEveryWidth(t *testing.T) {
	for want, sizes := range map[string][]uint32{
		"00000001 00000007":                               {7},
		"00000002 00000009 01 00 00000007":                {9, 7},
		"00000003 00000009 01 ff 00 00000007":             {264, 9, 7},
		"00000003 00000009 02 0100 0000 00000007":         {265, 9, 7},
		"00000003 00000009 03 000000 010000 00000007":     {9, 9 + 1<<16, 7},
		"00000003 00000009 04 00000000 01000000 00000007": {9, 9 + 1<<24, 7},
	} {
		if got := fmt.Sprintf("%x", objects.EncodeSizes(sizes)); got != strings.ReplaceAll(want, " ", "") {
			t.Errorf("%v: got %s, want %s", sizes, got, want)
		}
	}
}

func FuzzManifest(f *testing.F) {
	settings := tiertest.Plain.Settings(f, chunkBytes)
	settings.CacheBytes = 1 << 20
	var stored [][2][]byte
	named := newSample(f, 0).Segment
	for i, l := range tiertest.Layouts {
		b := newBucket(f)
		store, s := tiertest.Open(f, b, l.Settings(f, chunkBytes)), newSample(f, shapes[4]...)
		s.ID = named.ID
		keys := store.Keys(s.upload(f, store).Segment)
		stored = append(stored, [2][]byte{get(f, b, keys.Log), get(f, b, keys.Indexes)})
		f.Add(get(f, b, keys.Manifest), uint8(i))
	}
	f.Fuzz(func(t *testing.T, text []byte, i uint8) {
		b := newBucket(t)
		store := tiertest.Open(t, b, settings)
		keys := store.Keys(named)
		put(t, b, keys.Manifest, text)
		put(t, b, keys.Log, stored[i%4][0])
		put(t, b, keys.Indexes, stored[i%4][1])
		var errs [2]error
		n := allocated(func() {
			_, errs[0] = store.Manifest(t.Context(), named)
			errs[1] = readStarts(t, store, named)
		})
		if n > 256<<20 {
			t.Errorf("%d bytes allocated", n)
		}
		for _, err := range slices.DeleteFunc(errs[:], func(err error) bool { return err == nil }) {
			message := []byte(err.Error())
			if !errors.Is(err, segment.ErrRemoteFailed) || !bytes.Contains(message, []byte(named.ID.String())) ||
				len(message) > 5000 || bytes.ContainsFunc(message, func(r rune) bool { return r < ' ' }) {
				t.Errorf("the error is %q", message)
			}
		}
	})
}
