package web

import (
	"context"

	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
)

// Source provides the logs of a running node or a log directory.
type Source interface {
	// Partitions returns the local partitions of a topic, sorted by id.
	Partitions(topic string) []Partition
	// Transaction returns the oldest open transaction of a partition, or nil.
	Transaction(ctx context.Context, p Partition) *Transaction
}

// Topic is one row in the overview of a [StaticReport].
type Topic struct {
	Name       string
	Partitions int
	Bytes      int64
	Anchor     string // anchor of the topic's section, if it has one
}

// Partition is a local replica.
type Partition struct {
	Topic         string
	ID            int32
	Log           *commitlog.Reader
	Offline       error // if set, Log is not used
	HighWatermark int64
	// OnlyTidemark means that no Kafka broker serves lookups in the partition. Otherwise the page mentions Kafka's scans.
	OnlyTidemark bool
	// Corrupt holds the base offsets of the corrupt segments, for a [StaticReport] whose logs were verified.
	Corrupt map[int64]bool
	// Indexes is set for a [StaticReport], which measures the page cache before it reads the logs.
	Indexes *indexstats.Stats
	// IndexCache is the cache that all partitions of a running broker share.
	IndexCache *index.Cache
	// RetentionNote qualifies what the page says about retention.
	RetentionNote string
	// OpenTransactions returns the first offset of each open transaction, by producer id. It is nil for a [StaticReport].
	OpenTransactions func() map[int64]int64
	// StableOffset returns the current last stable offset, and CleanedTo the first offset that the cleaner has not seen.
	// They are nil for a [StaticReport].
	StableOffset func() int64
	CleanedTo    func() (int64, error)
	// Task returns the upload state, which only a leader knows. It is nil for a log that is not tiered.
	Task func() survey.TieringTask
}

// Position is a committed offset.
type Position struct {
	Group     string
	Partition int32
	Offset    int64
}

// Transaction is an open transaction.
type Transaction struct {
	ID          string // "" if another node coordinates the transaction
	ProducerID  int64
	FirstOffset int64
}
