package inspect_test

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/checkpoint"
	"tidemark/vfs"
)

// tieredSettings returns settings with remote storage on or off.
func tieredSettings(t *testing.T, fsys vfs.FS, tiered string) *inspect.Settings {
	t.Helper()
	s, err := inspect.NewSettings(fsys, nil, map[string]string{"remote.storage.enable": tiered, "retention.ms": "-1",
		"local.retention.ms": "1"})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// The local batches do not show all epochs, and Kafka deletes remote segments with unlisted epochs.
func TestRepairLeavesTheEpochsOfTieredTopics(t *testing.T) {
	for tiered, written := range map[string]bool{"true": false, "false": true} {
		fsys := loadData(t)
		name := "/data/t-a-0/" + checkpoint.LeaderEpochFile
		must(t, fsys.Remove(name))
		targets, err := inspect.Resolve(fsys, []string{"/data/t-a-0"})
		must(t, err)
		summary, err := inspect.Repair(t.Context(), fsys, targets, inspect.RepairOptions{
			Settings: tieredSettings(t, fsys, tiered), Apply: true})
		must(t, err)
		_, err = fsys.Stat(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		if (err == nil) != written || (summary.Left == 0) != written {
			t.Errorf("tiered %s: the file is written: %v, %d findings left", tiered, err == nil, summary.Left)
		}
	}
}

// The local segments of a tiered topic expire by local.retention.ms.
func TestRetentionOfTieredTopics(t *testing.T) {
	fsys := loadData(t)
	targets, err := inspect.Resolve(fsys, []string{"/data/t-a-0"})
	must(t, err)
	now := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)
	for tiered, due := range map[string]bool{"true": true, "false": false} {
		s, err := inspect.Compute(fsys, targets[0], tieredSettings(t, fsys, tiered), now, nil)
		must(t, err)
		if r := s.Retention; r.Tiered != due || r.Expired > 0 != due {
			t.Errorf("tiered %s: %+v", tiered, r)
		}
	}
}
