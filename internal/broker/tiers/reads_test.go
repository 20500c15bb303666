package tiers

import (
	"testing"

	"tidemark/internal/storage/tier"
)

func TestLookupsFitIntoTheDownloadCache(t *testing.T) {
	for want, s := range map[int]tier.Settings{
		64: {CacheBytes: 1 << 30, ChunkBytes: 4 << 20},
		8:  {CacheBytes: 16 << 20, ChunkBytes: 4 << 20},
		9:  {CacheBytes: 128 << 20, ChunkBytes: 4 << 20, Compress: true},
		25: {CacheBytes: 128 << 20, ChunkBytes: 1 << 20, KeyPairs: map[string]tier.KeyPair{"old": {}}},
	} {
		if got := concurrentLookups(s); got != want {
			t.Errorf("%+v: %d lookups, want %d", s, got, want)
		}
	}
}
