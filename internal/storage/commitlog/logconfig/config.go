// Package logconfig has the topic configs in the form that a log and its background jobs use.
package logconfig

import (
	"math"

	"tidemark/record"
)

// CleanupPolicy is the value of cleanup.policy: a set of [CleanupDelete] and [CleanupCompact], possibly empty.
type CleanupPolicy uint8

// The members of a [CleanupPolicy].
const (
	CleanupDelete CleanupPolicy = 1 << iota
	CleanupCompact
)

// Delete reports whether old segments are deleted by time and size.
func (p CleanupPolicy) Delete() bool { return p&CleanupDelete != 0 }

// Compact reports whether only the last record of each key is kept.
func (p CleanupPolicy) Compact() bool { return p&CleanupCompact != 0 }

// CompressionType is the value of compression.type: the codec in which the leader stores batches.
type CompressionType int8

// The values of compression.type.
const (
	CompressionProducer     CompressionType = -1 // keep the producer's codec
	CompressionUncompressed CompressionType = CompressionType(record.None)
	CompressionGzip         CompressionType = CompressionType(record.Gzip)
	CompressionSnappy       CompressionType = CompressionType(record.Snappy)
	CompressionLZ4          CompressionType = CompressionType(record.LZ4)
	CompressionZstd         CompressionType = CompressionType(record.Zstd)
)

// Config holds the effective topic configs of a log. The fields have the names and units of Kafka's keys.
type Config struct {
	CleanupPolicy            CleanupPolicy
	CompressionGzipLevel     int // -1 or 1…9
	CompressionLz4Level      int // 1…17
	CompressionType          CompressionType
	CompressionZstdLevel     int
	DeleteRetentionMs        int64
	FileDeleteDelayMs        int64
	FlushMessages            int64
	FlushMs                  int64
	IndexIntervalBytes       int32
	LocalRetentionBytes      int64
	LocalRetentionMs         int64
	MaxCompactionLagMs       int64
	MaxMessageBytes          int32
	MessageTimestampType     record.TimestampType
	MinCleanableDirtyRatio   float64
	MinCompactionLagMs       int64
	MinInsyncReplicas        int32
	Preallocate              bool
	RemoteLogCopyDisable     bool
	RemoteLogDeleteOnDisable bool
	RemoteStorageEnable      bool
	RetentionBytes           int64 // -1 means no limit
	RetentionMs              int64 // -1 means no limit
	SegmentBytes             int32
	SegmentIndexBytes        int32
	SegmentJitterMs          int64
	SegmentMs                int64

	// On CreateTime topics, a record is rejected if its timestamp is further than this from the current time.
	MessageTimestampAfterMaxMs  int64
	MessageTimestampBeforeMaxMs int64

	// MaxDecompressedMessageBytes limits each record of a compressed batch that the leader appends; 0 means no limit.
	MaxDecompressedMessageBytes int32

	UncleanLeaderElectionEnable bool

	// KeyIndex gives the inactive segments a key index. It comes from the broker's config, not from the topic's.
	KeyIndex bool
}

// Default returns Kafka 4.3.1's defaults of the topic configs.
func Default() Config {
	return Config{
		CleanupPolicy:               CleanupDelete,
		CompressionGzipLevel:        -1,
		CompressionLz4Level:         9,
		CompressionType:             CompressionProducer,
		CompressionZstdLevel:        3,
		DeleteRetentionMs:           86400000,
		FileDeleteDelayMs:           60000,
		FlushMessages:               math.MaxInt64,
		FlushMs:                     math.MaxInt64,
		IndexIntervalBytes:          4096,
		LocalRetentionBytes:         -2,
		LocalRetentionMs:            -2,
		MaxCompactionLagMs:          math.MaxInt64,
		MaxDecompressedMessageBytes: 2147483639,
		MaxMessageBytes:             1048588,
		MessageTimestampAfterMaxMs:  3600000,
		MessageTimestampBeforeMaxMs: math.MaxInt64,
		MessageTimestampType:        record.CreateTime,
		MinCleanableDirtyRatio:      0.5,
		MinInsyncReplicas:           1,
		RetentionBytes:              -1,
		RetentionMs:                 604800000,
		SegmentBytes:                1073741824,
		SegmentIndexBytes:           10485760,
		SegmentMs:                   604800000,
	}
}

// SyncsEachAppend reports whether each append is synced before it is acknowledged. Old Kafka releases allow
// flush.messages=0, which has the same effect as 1.
func (c *Config) SyncsEachAppend() bool { return c.FlushMessages <= 1 }

// RemoteCopyEnabled reports whether the log's segments are copied to remote storage.
func (c *Config) RemoteCopyEnabled() bool { return c.RemoteStorageEnable && !c.RemoteLogCopyDisable }

// MayHaveBeenTiered reports whether the log may ever have used remote storage. Tiering can be disabled only with
// remote.log.delete.on.disable set, so that config also counts.
func (c *Config) MayHaveBeenTiered() bool { return c.RemoteStorageEnable || c.RemoteLogDeleteOnDisable }

// useTotalRetention is the value that makes local.retention.ms and .bytes default to retention.ms and .bytes.
const useTotalRetention = -2

// Local returns the configs with the retention that applies to local segments. They differ only if the log copies its
// segments to remote storage. The local limits then apply, even with an empty cleanup.policy.
func (c *Config) Local() *Config {
	if !c.RemoteCopyEnabled() {
		return c
	}
	local := *c
	local.CleanupPolicy |= CleanupDelete
	if c.LocalRetentionMs != useTotalRetention {
		local.RetentionMs = c.LocalRetentionMs
	}
	if c.LocalRetentionBytes != useTotalRetention {
		local.RetentionBytes = c.LocalRetentionBytes
	}
	return &local
}

// AgesByFileTime reports whether local retention uses a segment's modification time in place of its largest timestamp.
// A timestamp in the future must not keep an uploaded segment on the local disk (KAFKA-20609).
func (c *Config) AgesByFileTime(largestTimestamp, nowMs int64) bool {
	return c.RemoteCopyEnabled() && largestTimestamp > nowMs
}

// MaxSegmentMs returns the age, in record time, at which a segment is rolled.
func (c *Config) MaxSegmentMs() int64 {
	if c.CleanupPolicy.Compact() {
		return min(c.SegmentMs, c.MaxCompactionLagMs)
	}
	return c.SegmentMs
}

// TargetCodec returns the codec in which to store a batch, given the producer's codec.
func (c *Config) TargetCodec(source record.Codec) record.Codec {
	if c.CompressionType == CompressionProducer {
		return source
	}
	return record.Codec(c.CompressionType)
}

// CompressionLevel returns the level for recompressing with codec, or 0 if the codec has no levels.
func (c *Config) CompressionLevel(codec record.Codec) int {
	switch codec {
	case record.Gzip:
		return c.CompressionGzipLevel
	case record.LZ4:
		return c.CompressionLz4Level
	case record.Zstd:
		return c.CompressionZstdLevel
	default:
		return 0
	}
}
