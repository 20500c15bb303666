package logdir

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
)

// RecoveryPreview is what [Manager.Load] would do to the logs.
type RecoveryPreview struct {
	// Unclean is the number of logs that were not closed cleanly, and Bytes how much of them has to be checked.
	Unclean int
	Bytes   int64
	// Logs lists the logs that would change, by path.
	Logs []LogPreview
}

// LogPreview is the recovery plan of one log.
type LogPreview struct {
	Dir   string   // the partition directory
	Steps []string // see [commitlog.DescribeRecovery]
	Err   error    // why the log cannot be opened, which would take its log directory offline
}

// PreviewRecovery returns the recovery plans of the partitions, and reads as much as Load would. It replaces Load, and
// Options.FS must keep all changes in memory. It fails if no log directory would stay online.
func (m *Manager) PreviewRecovery(ctx context.Context, assign AssignFunc) (preview RecoveryPreview, _ error) {
	partitionDirs, err := m.listAll()
	if err != nil {
		return preview, err
	}
	m.readAllCheckpoints(partitionDirs)
	partitionDirs = slices.DeleteFunc(partitionDirs, func(f foundDir) bool {
		return f.state != layout.Live || f.broken != nil || m.failed(f.dir)
	})
	var metrics commitlog.Metrics
	var mu locks.Mutex
	failures := map[*directory]error{}
	err = m.eachPartitionDir(partitionDirs, func(f foundDir) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		steps, err := m.describeRecovery(f, assign, &metrics)
		mu.Lock()
		defer mu.Unlock()
		if !f.closedCleanly() {
			preview.Unclean++
		}
		if err != nil {
			failures[f.dir] = err
		}
		if err != nil || len(steps) > 0 {
			preview.Logs = append(preview.Logs, LogPreview{f.path(), steps, err})
		}
		return nil
	})
	slices.SortFunc(preview.Logs, func(a, b LogPreview) int { return strings.Compare(a.Dir, b.Dir) })
	preview.Bytes = metrics.RecoveryBytes.Load()
	staysOnline := func(d *directory) bool { return failures[d] == nil && !m.failed(d) }
	if err == nil && !slices.ContainsFunc(m.dirs, staysOnline) {
		err = fmt.Errorf("load log directories: %w", ErrNoDirectory)
	}
	return preview, err
}

func (m *Manager) describeRecovery(f foundDir, assign AssignFunc, metrics *commitlog.Metrics) ([]string, error) {
	a, err := m.assignment(f, assign)
	if err != nil {
		return nil, err
	}
	o := m.logOptions(f, nil, a)
	o.Metrics = metrics
	return commitlog.DescribeRecovery(o)
}
