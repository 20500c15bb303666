package tiers

import (
	"math"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/security/quota"
	"tidemark/internal/storage/tier"
)

// ReadSettings returns the limits of remote reads.
func ReadSettings(node *config.Node) replica.TierSettings {
	c := node.TieredStorage()
	s := replica.TierSettings{Readers: c.ReaderThreads, PendingReads: c.MaxPendingReads, FetchWait: c.FetchMaxWait,
		LookupTimeout: c.ListOffsetsTimeout, FromLastTiered: c.FollowFromLastCopied, Lookups: concurrentLookups(c.Store),
		FetchWindows: quota.Windows{Num: c.FetchQuota.Windows, Size: c.FetchQuota.Window}}
	if c.FetchQuota.BytesPerSecond != math.MaxInt64 {
		s.FetchBytesPerSecond = c.FetchQuota.BytesPerSecond
	}
	return s
}

const (
	// lookupBytes covers the index pages and the batches that a lookup downloads, and its own copy of a batch.
	lookupBytes = 2 << 20
	// lookupChunks counts the indexes and a chunk of the log, which takes twice its size while it is decoded.
	lookupChunks = 3
	// maxLookups leaves half of the download cache's requests to fetches.
	maxLookups = 64
)

// concurrentLookups returns how many lookups fit into the download cache. More would evict each other's data.
func concurrentLookups(s tier.Settings) int {
	each := int64(lookupBytes)
	if s.Compress || len(s.KeyPairs) > 0 { // such objects can only be read in whole chunks
		each += lookupChunks * int64(s.ChunkBytes)
	}
	return int(min(s.CacheBytes/each, maxLookups))
}
