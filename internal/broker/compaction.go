package broker

import (
	"tidemark/internal/config"
	"tidemark/internal/storage/cleaner"
)

func cleanerConfig(c *config.Broker) cleaner.Config {
	out := cleaner.Config{Threads: int(c.LogCleanerThreads), DedupeBufferBytes: c.LogCleanerDedupeBufferSize,
		LoadFactor: c.LogCleanerLoadFactor, IOBufferBytes: int(c.LogCleanerIOBufferSize),
		BytesPerSecond: c.LogCleanerMaxBytesPerSec, Backoff: c.LogCleanerBackoff}
	if !c.LogCleanerEnable {
		out.Threads = 0
	}
	return out
}

func (b *Broker) configureCleaner() {
	if b.dirs != nil {
		b.dirs.Cleaner().Configure(cleanerConfig(b.config()))
	}
}
