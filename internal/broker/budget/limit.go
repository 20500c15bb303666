package budget

import (
	"log/slog"
	"maps"
	"math"
	"strconv"
	"strings"

	"tidemark/internal/config"
	"tidemark/vfs"
)

// Divisors of the memory limit. The remainder is for partition and coordinator state, and for garbage.
const (
	budgetShare      = 4
	remoteCacheShare = 8
	uploadShare      = 16
	cleanerShare     = 16
	scrapeShare      = 16
)

// NoLimit is the memory limit of a process that has none.
const NoLimit = math.MaxInt64

// MemoryLimit returns the memory limit that props set, or else that of the process's cgroup, or NoLimit.
func MemoryLimit(props map[string]string, fsys vfs.FS) int64 {
	limit := number(props[config.MemoryLimitKey])
	if limit == 0 {
		limit = cgroupMemoryLimit(fsys, "memory.max")
	}
	if limit < 0 || limit > NoLimit/2 { // cgroup v1 rounds "no limit" down to a page
		return NoLimit
	}
	return limit
}

// MemoryTarget is like [MemoryLimit], but includes the cgroup's memory.high. Above that, the kernel only slows the
// process down, so it is a reason to use less memory, but not to reject work.
func MemoryTarget(props map[string]string, fsys vfs.FS) int64 {
	limit := MemoryLimit(props, fsys)
	if high := cgroupMemoryLimit(fsys, "memory.high"); number(props[config.MemoryLimitKey]) == 0 && high <= NoLimit/2 {
		return min(limit, high)
	}
	return limit
}

// number parses an integer config. It returns 0 for an invalid value, and leaves it to package config to report that.
func number(text string) int64 {
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	return n
}

// FitMemory returns a copy of props in which the defaults of tidemark.memory.bytes and the remote cache size are
// lowered to fit a memory limit. Explicitly set values are kept.
func FitMemory(props map[string]string, limit int64, log *slog.Logger) map[string]string {
	fitted := map[string]string{}
	maps.Copy(fitted, props)
	fit := func(name, key string, share, byDefault int64) {
		bytes := max(limit/share, config.MinMemoryBytes)
		switch text, set := props[key]; {
		case set && number(text)/2 >= bytes:
			log.Warn("a config is too large for the memory limit: remove it, or raise the limit", "config", key,
				"bytes", text, "recommended", bytes, "limit", limit)
		case !set && bytes < byDefault:
			fitted[key] = strconv.FormatInt(bytes, 10)
			log.Info(name+" lowered to fit the memory limit", "config", key, "bytes", bytes, "limit", limit)
		}
	}
	fit("memory budget", config.MemoryKey, budgetShare, config.DefaultMemoryBytes)
	fit("remote cache", config.RemoteCacheKey, remoteCacheShare, config.DefaultRemoteCacheBytes)
	return fitted
}

// UploadBytes returns the memory for multipart upload buffers. Compression and encryption get the same amount in
// addition.
func UploadBytes(limit int64) int64 { return limit / uploadShare }

// minCleanerThreadBytes has room for the keys of a batch of the default maximum size.
const minCleanerThreadBytes = 4 << 20

// CleanerBytes returns the total size of the log cleaner's offset maps. The memory limit caps even an explicitly
// configured size, because a smaller map only means more cleaning passes.
func CleanerBytes(c *config.Broker, limit int64) int64 {
	return min(c.LogCleanerDedupeBufferSize, max(limit/cleanerShare, int64(c.LogCleanerThreads)*minCleanerThreadBytes))
}

const (
	seriesBytes      = 1 << 10 // roughly what a series takes during a scrape
	minDefaultSeries = 10_000
)

// MaxSeries returns the limit on the series of a scrape. The memory limit lowers only the default.
func MaxSeries(n *config.Node, limit int64) int {
	series := int64(n.Broker().MaxSeries)
	if !n.IsSet(config.MaxSeriesKey) {
		series = min(series, max(limit/scrapeShare/seriesBytes, minDefaultSeries))
	}
	return int(series)
}
