package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// NewPartition describes a partition to create.
type NewPartition struct {
	Partition kafka.TopicPartition
	TopicID   kafka.UUID
	Config    commitlog.Config

	// Known means that the partition existed before this startup. If its log may be in an offline directory, it is created
	// only with Options.AcceptLost.
	Known bool
	// Directory is the id of the partition's log directory in the cluster metadata, or zero if unknown.
	Directory kafka.UUID
}

// CreateResult holds the log of a [NewPartition], or the error.
type CreateResult struct {
	Log *commitlog.Log
	Err error
}

// Create creates a partition's log in the online directory with the fewest partitions. If the log exists, Create
// returns it.
//
// Errors: ErrNoDirectory; *OfflineError if the partition is in a failed directory or an I/O error occurs. An I/O error
// takes the directory offline, unless the disk is merely full.
func (m *Manager) Create(tp kafka.TopicPartition, topicID kafka.UUID, c commitlog.Config) (*commitlog.Log, error) {
	result := m.CreateAll([]NewPartition{{Partition: tp, TopicID: topicID, Config: c}})[0]
	return result.Log, result.Err
}

// creation tracks one partition during CreateAll.
type creation struct {
	NewPartition
	dir     *directory
	path    string
	whole   vfs.Whole
	existed bool // the partition directory existed already
	result  *CreateResult
}

// CreateAll creates distinct partitions in parallel and syncs each directory once. It returns the results in the order
// of the partitions. With Options.Replicated it also lists them in the recovery points, so that an [Inventory] can
// distinguish a partition directory that was removed from one that never existed.
func (m *Manager) CreateAll(all []NewPartition) []CreateResult {
	results := make([]CreateResult, len(all))
	choose := m.directoryChooser()
	owners := m.nameOwners()
	var begun []*creation
	for i, n := range all {
		c := &creation{NewPartition: n, result: &results[i]}
		if m.assignDirectory(c, choose, owners) {
			begun = append(begun, c)
		}
	}
	var group errgroup.Group
	group.SetLimit(diskWorkers)
	for _, c := range begun {
		group.Go(func() error {
			c.result.Log, c.result.Err = m.makeLog(c)
			return nil
		})
	}
	_ = group.Wait()
	m.commitCreated(begun)
	syncs := func(c *creation) bool { return c.Config.SyncsEachAppend() }
	if m.opts.SyncsBegan != nil && slices.ContainsFunc(begun, syncs) {
		m.opts.SyncsBegan()
	}
	return results
}

// assignDirectory chooses a partition's directory. It returns false if the log exists or cannot be created.
func (m *Manager) assignDirectory(c *creation, choose func() *directory, owners nameOwners) bool {
	if m.isClosed() {
		c.result.Err = ErrNoDirectory
		return false
	}
	if c.result.Log, c.result.Err = m.Log(c.Partition); !errors.Is(c.result.Err, ErrUnknownPartition) {
		return false
	}
	if c.result.Err = m.checkNotOffline(c.NewPartition); c.result.Err != nil {
		return false
	}
	if c.dir = m.takePreferred(c.Partition); c.dir == nil {
		c.dir = choose()
	}
	if c.dir == nil {
		c.result.Err = ErrNoDirectory
		return false
	}
	if c.result.Err = m.claimName(owners, c.dir, c.Partition); c.result.Err != nil {
		return false
	}
	c.path = filepath.Join(c.dir.path, c.Partition.String())
	if err := m.clearLeftovers(c); err != nil {
		m.failUnlessFull(c.dir, err)
		c.result.Err = &OfflineError{Dir: c.dir.path, Cause: err}
		return false
	}
	return true
}

// clearLeftovers makes sure that a new log inherits nothing: neither checkpoint entries nor another topic's directory.
func (m *Manager) clearLeftovers(c *creation) error {
	if err := m.retractFor(c.dir, c.Partition, nil); err != nil {
		return fmt.Errorf("create partition %s: %w", c.Partition, err)
	}
	_, err := m.opts.FS.Stat(c.path)
	c.existed = err == nil
	if !c.existed {
		return nil
	}
	id, err := checkpoint.ReadPartitionMetadata(m.opts.FS, filepath.Join(c.path, checkpoint.PartitionMetadataFile))
	if err != nil || id == c.TopicID || c.TopicID == kafka.ZeroUUID {
		return nil //nolint:nilerr // without an id, the folder is the remains of an earlier attempt
	}
	// The directory belongs to an earlier topic with the same name.
	c.existed = false
	m.leaveUnclean(c.dir, c.Partition.String()) // the -stray directory has not been recovered
	_, err = m.setReplacedStray(foundDir{dir: c.dir, partitionDir: c.Partition.String(), tp: c.Partition}, c.path)
	return err
}

// makeLog creates the partition directory and opens the log. It syncs the directory only in a cluster, where a replica
// would count as having lost records if a power loss left it without a segment.
func (m *Manager) makeLog(c *creation) (*commitlog.Log, error) {
	if err := m.opts.FS.MkdirAll(c.path, 0o755); err != nil {
		return nil, fmt.Errorf("create partition: %w", err)
	}
	c.whole = c.dir.whole
	if c.existed { // the directory may be a link to another disk
		c.whole = c.dir.fileSystemOf(c.path)
	}
	f := foundDir{dir: c.dir, partitionDir: c.Partition.String(), tp: c.Partition}
	o := m.logOptions(f, c.whole, Assignment{Assigned: true, TopicID: c.TopicID, Config: c.Config})
	// The checkpoint entries that were read at startup describe an earlier log.
	o.RecoveryPoint = 0
	o.StartOffset = 0
	o.HighWatermark = 0
	o.Clean = !c.existed
	log, err := commitlog.Open(o)
	if err == nil && m.opts.Replicated {
		if err = m.opts.FS.SyncDir(c.path); err != nil {
			_ = log.Abandon()
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create partition %s: %w", c.Partition, err)
	}
	return log, nil
}

// commitCreated makes the new partition directories durable and adds their logs to the manager.
func (m *Manager) commitCreated(begun []*creation) {
	syncErrs := map[*directory]error{}
	for _, c := range begun {
		if _, done := syncErrs[c.dir]; !done {
			syncErrs[c.dir] = m.opts.FS.SyncDir(c.dir.path)
		}
		if err := syncErrs[c.dir]; err != nil && c.result.Err == nil {
			_ = c.result.Log.Abandon()
			c.result.Err = fmt.Errorf("create partition %s: %w", c.Partition, err)
		}
		if c.result.Err != nil {
			*c.result = CreateResult{Err: m.notCreated(c.dir, c.Partition, c.path, c.result.Err)}
			continue
		}
		m.mu.Lock()
		m.putLog(c.Partition, &entry{log: c.result.Log, dir: c.dir, whole: c.whole, created: true})
		m.mu.Unlock()
	}
	if m.opts.Replicated {
		for d := range syncErrs {
			m.saveOffsets(d)
		}
	}
}

// directoryChooser returns a function that picks the online directory with the fewest partitions, counting its own
// earlier picks. Cordoned directories are a last resort. The function returns nil if no directory is online.
func (m *Manager) directoryChooser() func() *directory {
	m.mu.RLock()
	defer m.mu.RUnlock()
	count := map[*directory]int{}
	var online, cordoned []*directory
	for _, d := range m.dirs {
		count[d] = d.partitions
		switch {
		case d.failure != nil: // never chosen
		case slices.Contains(m.cordoned, d.path):
			cordoned = append(cordoned, d)
		default:
			online = append(online, d)
		}
	}
	if len(online) == 0 {
		online = cordoned
	}
	return func() *directory {
		if len(online) == 0 {
			return nil
		}
		best := slices.MinFunc(online, func(a, b *directory) int { return count[a] - count[b] })
		count[best]++
		return best
	}
}

// notCreated cleans up after a failed Create. If the disk is merely full, it removes the partition directory and the
// log directory stays online. If part of the partition directory may remain, the partition must not be created
// elsewhere, because the next startup would find it twice.
func (m *Manager) notCreated(d *directory, tp kafka.TopicPartition, path string, err error) error {
	if errors.Is(err, fs.ErrExist) { // a broken link has the partition's name
		m.opts.Logger.Error("cannot create partition: a file or broken link has its name; remove it or mount the disk",
			"partition", tp.String(), "folder", path, "error", err)
		return &OfflineError{Dir: d.path, Cause: err}
	}
	if commitlog.IsFull(err) {
		removeErr := removePartitionDir(m.opts.FS, path)
		if removeErr == nil {
			return &OfflineError{Dir: d.path, Cause: err}
		}
		err = fmt.Errorf("%w, after %s", removeErr, err.Error()) // must no longer count as a full disk
	}
	m.mu.Lock()
	m.failedCreates[tp] = d
	m.mu.Unlock()
	m.fail(d, err)
	return &OfflineError{Dir: d.path, Cause: err}
}
