package verify

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Options configures [Run].
type Options struct {
	Settings *target.Settings // required
	Jobs     int              // segments to check in parallel; see [Workers]
	// NowMs, if it is positive, turns on the check for timestamps in the future.
	NowMs int64
	// Report is called with each finding, one call at a time, partition by partition in the order of the targets.
	Report func(Finding)
	// Progress receives the bytes checked, from several goroutines. It may be nil.
	Progress func(bytes int64)
	// Unreadable receives the I/O error of each file or directory that cannot be read, and the check continues. It is
	// never called at the same time as Report. If it is nil, the first I/O error ends the check.
	Unreadable func(t target.Target, err error)

	// LogDirs lists further log directories to check for missing partitions. It is needed only for directories in which
	// [target.Resolve] found no target.
	LogDirs []string
	// Wanted filters the partitions that are reported as missing; nil accepts all.
	Wanted func(topic string, partition int32) bool
	// Pause waits before a directory in use is checked again, so that the broker can finish a change. It may be nil.
	Pause func(ctx context.Context) error

	// The remaining options are for package repair. The functions may be nil.

	// Segments receives the segment reports of each partition that has findings.
	Segments func(t target.Target, reports []SegmentReport)
	// LogEnd receives the log end of each partition that was checked in full.
	LogEnd func(t target.Target, end int64)
	// Locked is true if the caller holds the locks of the log directories, so they do not indicate a running broker.
	Locked bool
}

// Summary holds the totals of [Run].
type Summary struct {
	Type       string             `json:"type"` // "summary"
	Partitions int                `json:"partitions"`
	Segments   int                `json:"segments"`
	Batches    int64              `json:"batches"`
	Records    int64              `json:"records"`
	Bytes      int64              `json:"bytes"`
	Findings   map[Severity]int64 `json:"findings"`
	InUse      bool               `json:"inUse"`      // a process held the lock of a log directory
	Unreadable int                `json:"unreadable"` // files and directories that could not be read
	// Unverified counts the inactive segments without a verification record. Tidemark reads such a segment once, in the
	// background or on first use. Kafka writes no verification records.
	Unverified int `json:"unproven"`
	// Intact is true if everything was readable and no finding is an error.
	Intact bool `json:"whole"`
	// MissingPartitions and MissingRecords count the losses for which other files hold evidence.
	MissingPartitions int   `json:"missingPartitions"`
	MissingRecords    int64 `json:"missingRecords"`
	// MetadataElsewhere is true if a node's metadata log was not found, but the node seems to have more log directories
	// than were checked.
	MetadataElsewhere bool `json:"metadataElsewhere"`
	// ZooKeeperMode is true if a log directory is from a ZooKeeper-mode broker. Its list of topics is in ZooKeeper, and
	// was not checked.
	ZooKeeperMode bool `json:"zooKeeperMode,omitempty"`
	// Backup is true if a partition belongs to a backup. Its manifests were not checked.
	Backup bool `json:"backup,omitempty"`
}

// Found returns the total number of findings.
func (s *Summary) Found() (n int64) {
	for _, count := range s.Findings {
		n += count
	}
	return n
}

// MaxWorkers limits the segments that are checked in parallel, because each needs a thread, descriptors and buffers.
const MaxWorkers = 256

// Workers returns the number of segments to check in parallel. A wish of 0 means one per processor.
func Workers(wish int) int { return min(cmp.Or(max(wish, 0), runtime.GOMAXPROCS(0)), MaxWorkers) }

// Run checks every file of the targets, and the log directories that were named as a whole. It only reads, and its
// memory does not grow with the size of the logs. Problems in the data are findings; errors come from the disk or from
// ctx.
func Run(ctx context.Context, fsys vfs.FS, targets []target.Target, o Options) (*Summary, error) {
	v := &verifier{fs: fsys, o: o, dirs: make(map[string]*dirState), found: make(map[string][]Finding),
		summary: Summary{Type: "summary", Findings: map[Severity]int64{}}}
	v.histories = topicHistoryCache{fs: fsys, settings: o.Settings, read: make(map[*target.Metadata]*topicHistory)}
	v.summary.ZooKeeperMode = len(target.ZooKeeperModeDirs(fsys, targets)) > 0
	jobs := Workers(o.Jobs)
	v.caller = ctx
	v.group, v.ctx = errgroup.WithContext(ctx)
	v.group.SetLimit(jobs)
	ordered := make(chan *partitionCheck, 4*jobs) // bounds the partitions that wait for their turn
	collected := make(chan struct{})
	go func() {
		defer close(collected)
		v.collect(ordered)
	}()
	err := v.plan(targets, ordered)
	close(ordered)
	if groupErr := v.group.Wait(); err == nil || groupErr != nil {
		err = groupErr
	}
	<-collected
	if err == nil {
		err = v.failed
	}
	if err == nil {
		err = v.findMissing(targets)
	}
	v.summary.Intact = err == nil && v.summary.Findings[Error] == 0 && v.summary.Unreadable == 0
	return &v.summary, err
}

// verifier is one call of Run.
type verifier struct {
	fs              vfs.FS
	o               Options
	caller          context.Context
	ctx             context.Context // canceled when a segment check fails
	group           *errgroup.Group
	failed          error             // the collector's first error
	histories       topicHistoryCache // used by the collector, and after it has ended
	dirs            map[string]*dirState
	found           map[string][]Finding // by log directory; reported with its first partition
	withoutSegments []*partitionCheck
	ahead           []epochsAhead // one for each metadata log
	summary         Summary
}

// partitionCheck is one partition whose segments are being checked.
type partitionCheck struct {
	target   target.Target
	files    *dirCheck
	before   []Finding // findings about the log directory; reported first
	dir      *dirState
	logCtx   logContext
	reports  []SegmentReport
	left     chan struct{} // gets a token for each segment done
	interval int64
	failed   []error // one error per segment or, if files is nil, the directory's error
}

// closed reports whether the clean shutdown marker applies to this partition. Kafka does not close deleted and stray
// partitions.
//
// Since 4.3.2, Kafka also leaves the indexes of its metadata log at their preallocated size.
func (p *partitionCheck) closed() bool {
	return p.dir != nil && p.dir.Clean && !p.target.IsMetadata() &&
		(p.target.State == layout.Live || p.target.State == layout.Future)
}

// plan starts the checks of all segments, in order.
func (v *verifier) plan(targets []target.Target, ordered chan<- *partitionCheck) error {
	for _, t := range targets {
		p, err := v.begin(t)
		if err != nil {
			if v.o.Unreadable == nil || v.ctx.Err() != nil {
				return err
			}
			p.files = nil
			p.failed = []error{err}
		}
		if p == nil {
			continue
		}
		wanted := v.segments(p)
		select {
		case ordered <- p:
		case <-v.ctx.Done():
			return v.ctx.Err()
		}
		v.start(p, wanted)
	}
	return nil
}

// begin checks a partition directory. It returns nil if a running broker has removed the directory. After an error, it
// still returns the partial result.
func (v *verifier) begin(t target.Target) (*partitionCheck, error) {
	p := &partitionCheck{target: t}
	inUse, _, err := target.LockHolder(v.fs, t.LogDir)
	if err != nil {
		return p, err
	}
	inUse = inUse && !v.o.Locked
	v.summary.InUse = v.summary.InUse || inUse
	if t.LogDir != "" {
		if p.dir, err = v.dir(t.LogDir); err != nil {
			return p, err
		}
		if t.InWholeDir() {
			p.before = v.found[t.LogDir]
			delete(v.found, t.LogDir)
		}
	}
	if t.LinkError() != nil {
		p.before = append(p.before, brokenLink(t, t.Dir, t.LinkError()))
		return p, nil
	}
	f, err := rawlog.ListDir(v.fs, t.Dir)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) && inUse {
			return nil, nil
		}
		return p, err
	}
	if p.files, err = checkPartitionDir(v.fs, t, f, p.dir, inUse, v.o.Settings); err != nil {
		return p, err
	}
	p.files.pause = v.pause
	p.logCtx = p.files.readLogContext(p.dir, v.o.Settings)
	if !inUse && t.Segments == nil {
		v.noteEpochAhead(t, p.files.epochs)
	}
	cfg, set := v.o.Settings.Topic(t)
	if _, known := set["index.interval.bytes"]; known {
		p.interval = int64(cfg.IndexIntervalBytes)
	} else if !slices.ContainsFunc(f.Logs, func(base int64) bool { return rawlog.HasIndexEntries(v.fs, t.Dir, base) }) {
		p.interval = int64(cfg.IndexIntervalBytes)
	}
	if t.IsMetadata() {
		if err := p.files.checkMetadata(); err != nil {
			return p, err
		}
	}
	return p, nil
}

// dir checks the top-level files of a log directory. The result is cached.
func (v *verifier) dir(path string) (*dirState, error) {
	if v.dirs[path] == nil {
		state, found, err := checkLogDir(v.fs, path)
		if err != nil {
			return nil, err
		}
		v.dirs[path] = state
		v.found[path] = found
	}
	return v.dirs[path], nil
}

// segments returns the indexes of the selected segments and allocates their results.
func (v *verifier) segments(p *partitionCheck) (wanted []int) {
	if p.files == nil {
		return nil
	}
	for i, base := range p.files.listing.Logs {
		if p.target.Selects(base) {
			wanted = append(wanted, i)
		}
	}
	p.reports = make([]SegmentReport, len(wanted))
	p.failed = make([]error, len(wanted))
	p.left = make(chan struct{}, len(wanted))
	return wanted
}

// start hands the segments to the workers. It blocks while all of them are busy.
func (v *verifier) start(p *partitionCheck, wanted []int) {
	if p.files == nil {
		return
	}
	f := p.files.listing
	for i, at := range wanted {
		plan := &segmentPlan{
			fs: v.fs, target: p.target, base: f.Logs[at], nextBase: f.NextBase(at),
			inUse: p.files.inUse, clean: p.closed(), epochs: p.files.epochs, snapshots: f.Snapshots,
			progress: v.o.Progress, logStart: p.logCtx.StartOffset,
			logCompacted: p.logCtx.compacted || p.logCtx.compactedTo > 0,
		}
		v.group.Go(func() error {
			defer func() { p.left <- struct{}{} }()
			if err := v.ctx.Err(); err != nil {
				return err
			}
			r, err := plan.check()
			if err != nil && v.o.Unreadable != nil && v.ctx.Err() == nil {
				p.failed[i] = err
				err = nil
			}
			p.reports[i] = r
			return err
		})
	}
}

func (v *verifier) pause() error {
	if v.o.Pause == nil {
		return v.caller.Err()
	}
	return v.o.Pause(v.caller)
}

// findMissing looks for missing partitions and metadata logs. It runs after all existing directories were checked.
func (v *verifier) findMissing(targets []target.Target) error {
	for _, p := range v.withoutSegments {
		if err := v.noSegment(p); err != nil {
			return err
		}
	}
	for _, o := range v.ahead {
		v.report([]Finding{o.finding()})
	}
	var seen []*inventory
	for _, dir := range v.wholeDirs(targets) {
		if _, err := v.dir(dir); err != nil {
			v.unreadable(target.Target{Dir: dir, Topic: dir, LogDir: dir, Partition: -1}, err)
			continue
		}
		v.report(v.found[dir])
		delete(v.found, dir)
		now, err := v.missingFrom(dir)
		if err != nil {
			return err
		}
		seen = append(seen, now)
	}
	v.metadataLogs(seen)
	return v.failed
}

// wholeDirs returns the log directories that were named as a whole, in order.
func (v *verifier) wholeDirs(targets []target.Target) (out []string) {
	add := func(dir string) {
		if !slices.ContainsFunc(out, func(known string) bool { return target.SameDir(known, dir) }) {
			out = append(out, filepath.Clean(dir))
		}
	}
	for _, t := range targets {
		if t.InWholeDir() && (len(out) == 0 || out[len(out)-1] != t.LogDir) {
			add(t.LogDir)
		}
	}
	for _, dir := range v.o.LogDirs {
		add(dir)
	}
	return out
}

func (v *verifier) wanted(tp kafka.TopicPartition) bool {
	return v.o.Wanted == nil || v.o.Wanted(tp.Topic, tp.Partition)
}
