package cleaner

import (
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// checkpoints caches the cleaner-offset-checkpoint files. Each log directory has one, which is read on first use.
type checkpoints struct {
	fs     vfs.FS
	logger *slog.Logger

	mu    locks.Mutex
	known map[string]checkpoint.Offsets // by directory
}

func (c *checkpoints) file(dir string) string {
	return filepath.Join(dir, checkpoint.CleanerOffsetFile)
}

// get returns the first dirty offset of a partition, or false if the file has no entry for it.
func (c *checkpoints) get(dir string, tp kafka.TopicPartition) (int64, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all, err := c.load(dir)
	if err != nil {
		return 0, false, err
	}
	offset, ok := all[tp]
	return offset, ok, nil
}

// load reads the file of a directory. The caller holds mu.
func (c *checkpoints) load(dir string) (checkpoint.Offsets, error) {
	if all, ok := c.known[dir]; ok {
		return all, nil
	}
	// The log end offsets are not needed here, because firstDirty ignores an offset outside the log.
	unknown := func(kafka.TopicPartition) (int64, bool) { return 0, false }
	all, kept, err := checkpoint.RepairOffsets(c.fs, c.file(dir), unknown)
	if err != nil {
		return nil, fmt.Errorf("read first dirty offsets: %w", err)
	}
	if kept != "" {
		c.logger.Warn("a checkpoint was malformed; rewrote it with its usable lines", "file", c.file(dir),
			"lines", len(all), "kept", kept)
	}
	if c.known == nil {
		c.known = make(map[string]checkpoint.Offsets)
	}
	c.known[dir] = all
	return all, nil
}

// change edits a copy of the offsets and writes the result. As in Kafka, it also drops the entries of deleted
// partitions. After an error nothing has changed.
func (c *checkpoints) change(
	dir string, exists func(kafka.TopicPartition) bool, edit func(checkpoint.Offsets),
) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old, err := c.load(dir)
	if err != nil {
		return err
	}
	next := maps.Clone(old)
	maps.DeleteFunc(next, func(tp kafka.TopicPartition, _ int64) bool { return !exists(tp) })
	edit(next)
	if maps.Equal(old, next) {
		return nil
	}
	if err := checkpoint.WriteOffsets(c.fs, c.file(dir), next); err != nil {
		return fmt.Errorf("write first dirty offsets: %w", err)
	}
	c.known[dir] = next
	return nil
}
