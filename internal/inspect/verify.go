package inspect

import (
	"context"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/commitlog"
	"tidemark/vfs"
)

// VerifyOptions say how [Verify] works.
type VerifyOptions struct {
	Settings *Settings // required
	Jobs     int       // segments checked side by side; 0: one for each processor
	// Report is called with each finding, one call at a time, partition by partition in the order of the targets.
	Report func(Finding)
	// Progress is called with numbers of bytes checked, from several goroutines; may be nil.
	Progress func(bytes int64)
	// Unreadable is called, in turn with Report, with the disk's error for each file or folder that cannot be read; the
	// others are checked all the same. nil: the first such error ends all.
	Unreadable func(t Target, err error)

	// LogDirs are log directories that are meant as a whole, also when no partition is left in them: what belongs there
	// and is missing is told. Those of targets that [Resolve] found in a log directory need not be named.
	LogDirs []string
	// Wanted picks the partitions that are looked for in them; nil: all.
	Wanted func(topic string, partition int32) bool
	// Pause waits a moment between two looks at a directory in use, in which files come and go; nil: no wait.
	Pause func(ctx context.Context) error

	// keep gets what the segments of a partition told, where something was found.
	keep func(t Target, reports []segmentReport)
	// ends gets where the log of each partition ends that was checked as a whole.
	ends func(t Target, end int64)
	// locked says that the locks of the log directories are the caller's own: nobody else is at work.
	locked bool
}

// Summary is what [Verify] looked at.
type Summary struct {
	Type       string             `json:"type"` // "summary"
	Partitions int                `json:"partitions"`
	Segments   int                `json:"segments"`
	Batches    int64              `json:"batches"`
	Records    int64              `json:"records"`
	Bytes      int64              `json:"bytes"`
	Findings   map[Severity]int64 `json:"findings"`
	InUse      bool               `json:"inUse"`      // a process held the lock of a log directory
	Unreadable int                `json:"unreadable"` // files and folders that could not be read
	// Unproven is how many segments that take no more appends have no seal: a broker of this program reads such a segment
	// once, in the background or when it is first used. Kafka makes no seals.
	Unproven int `json:"unproven"`
	// Whole says that no error was found and nothing was unreadable.
	Whole bool `json:"whole"`
	// MissingPartitions and MissingRecords are what is known to have been there and is not; the records as far as the
	// files beside them tell.
	MissingPartitions int   `json:"missingPartitions"`
	MissingRecords    int64 `json:"missingRecords"`
	// MetadataElsewhere says that a node's metadata log is in none of the log directories looked at, and seems to be in
	// another: partitions of the same topics are elsewhere too.
	MetadataElsewhere bool `json:"metadataElsewhere"`
}

// Found is the number of findings of all kinds.
func (s *Summary) Found() (n int64) {
	for _, count := range s.Findings {
		n += count
	}
	return n
}

// Verify checks every batch, index and small file of the targets, and the log directories that were named as a whole.
// It reads only. Memory does not grow with the size of the logs. Errors are the disk's.
func Verify(ctx context.Context, fsys vfs.FS, targets []Target, o VerifyOptions) (*Summary, error) {
	v := &verifier{fs: fsys, o: o, dirs: make(map[string]*dirState), found: make(map[string][]Finding),
		summary: Summary{Type: "summary", Findings: map[Severity]int64{}}}
	jobs := o.Jobs
	if jobs <= 0 {
		jobs = runtime.GOMAXPROCS(0)
	}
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
		err = v.whatIsMissing(targets)
	}
	v.summary.Whole = err == nil && v.summary.Findings[Error] == 0 && v.summary.Unreadable == 0
	return &v.summary, err
}

type verifier struct {
	fs      vfs.FS
	o       VerifyOptions
	caller  context.Context
	ctx     context.Context // of the group
	group   *errgroup.Group
	failed  error // the first one of the collector
	dirs    map[string]*dirState
	found   map[string][]Finding // of the log directories, to be told with the first partition of each
	hollow  []*partitionCheck    // without a segment
	newer   []outlived           // than the metadata log, by its log directory
	summary Summary
}

// partitionCheck is one partition whose segments are being checked.
type partitionCheck struct {
	target   Target
	folder   *folderCheck
	before   []Finding // of the log directory
	dir      *dirState
	around   surroundings
	reports  []segmentReport
	left     chan struct{} // gets a token for each segment done
	interval int64
	failed   []error // of the segments; of the folder alone when there is no folder
}

// closed tells whether the clean marker says that the partition was closed. Kafka leaves the files of deleted and stray
// partitions as they are.
//
// Kafka: 4.4 does not close its metadata log when it stops in good order; its indexes keep their full size.
func (p *partitionCheck) closed() bool {
	return p.dir != nil && p.dir.clean && !p.target.isMetadata() && (p.target.Mark == "" || p.target.Mark == "future")
}

// plan starts the checks of all segments, in order.
func (v *verifier) plan(targets []Target, ordered chan<- *partitionCheck) error {
	for _, t := range targets {
		p, err := v.begin(t)
		if err != nil {
			if v.o.Unreadable == nil || v.ctx.Err() != nil {
				return err
			}
			p.folder, p.failed = nil, []error{err}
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

// begin looks at the folder of a partition; nil when it is gone from a directory in use. With an error too it returns
// what it has.
func (v *verifier) begin(t Target) (*partitionCheck, error) {
	p := &partitionCheck{target: t}
	inUse, _, err := InUse(v.fs, t)
	if err != nil {
		return p, err
	}
	inUse = inUse && !v.o.locked
	v.summary.InUse = v.summary.InUse || inUse
	if t.LogDir != "" {
		if p.dir, err = v.dir(t.LogDir); err != nil {
			return p, err
		}
		if t.whole {
			p.before = v.found[t.LogDir]
			delete(v.found, t.LogDir)
		}
	}
	if t.lost != nil {
		p.before = append(p.before, brokenLink(t, t.Dir, t.lost))
		return p, nil
	}
	f, err := readFolder(v.fs, t.Dir)
	if err != nil {
		if isAbsent(err) && inUse {
			return nil, nil
		}
		return p, err
	}
	if p.folder, err = checkFolder(v.fs, t, f, p.dir, inUse, v.o.Settings); err != nil {
		return p, err
	}
	p.folder.pause = v.pause
	p.around = surround(t, p.dir, v.o.Settings, inUse)
	if !inUse && t.Segments == nil {
		v.noteNewer(v.o.Settings.outlives(t, p.folder.epochs))
	}
	cfg, set := v.o.Settings.Topic(t)
	if _, known := set["index.interval.bytes"]; known {
		p.interval = int64(cfg.IndexIntervalBytes)
	} else if !slices.ContainsFunc(f.logs, func(base int64) bool { return hasEntries(v.fs, t.Dir, base) }) {
		p.interval = int64(cfg.IndexIntervalBytes)
	}
	if t.isMetadata() {
		if err := p.folder.checkMetadata(); err != nil {
			return p, err
		}
	}
	return p, nil
}

func (v *verifier) noteNewer(home, what string) {
	if home == "" {
		return
	}
	i := slices.IndexFunc(v.newer, func(o outlived) bool { return o.home == home })
	if i < 0 {
		i = len(v.newer)
		v.newer = append(v.newer, outlived{home: home, what: what})
	}
	v.newer[i].count++
}

// dir checks a log directory itself, once.
func (v *verifier) dir(path string) (*dirState, error) {
	if v.dirs[path] == nil {
		state, found, err := checkDir(v.fs, path)
		if err != nil {
			return nil, err
		}
		v.dirs[path], v.found[path] = state, found
	}
	return v.dirs[path], nil
}

// segments numbers the segments of a partition that are to be checked.
func (v *verifier) segments(p *partitionCheck) (wanted []int) {
	if p.folder == nil {
		return nil
	}
	for i, base := range p.folder.folder.logs {
		if p.target.wants(base) {
			wanted = append(wanted, i)
		}
	}
	p.reports = make([]segmentReport, len(wanted))
	p.failed = make([]error, len(wanted))
	p.left = make(chan struct{}, len(wanted))
	return wanted
}

// start has the segments checked; it blocks while all workers are busy.
func (v *verifier) start(p *partitionCheck, wanted []int) {
	if p.folder == nil {
		return
	}
	f := p.folder.folder
	for i, at := range wanted {
		plan := &segmentPlan{
			fs: v.fs, target: p.target, base: f.logs[at], nextBase: f.nextBase(at), first: at == 0,
			inUse: p.folder.inUse, clean: p.closed(), epochs: p.folder.epochs, snapshots: f.snapshots,
			progress: v.o.Progress,
		}
		v.group.Go(func() error {
			defer func() { p.left <- struct{}{} }()
			if err := v.ctx.Err(); err != nil {
				return err
			}
			r, err := plan.check()
			if err != nil && v.o.Unreadable != nil && v.ctx.Err() == nil {
				p.failed[i], err = err, nil
			}
			p.reports[i] = r
			return err
		})
	}
}

// collect waits for the partitions in order and reports their findings. Every segment of a partition that it is given
// comes to its end.
func (v *verifier) collect(ordered <-chan *partitionCheck) {
	for p := range ordered {
		for range cap(p.left) {
			<-p.left
		}
		v.finish(p)
	}
}

// unproven counts the segments without a seal, of a partition that was checked as a whole.
func (v *verifier) unproven(p *partitionCheck) (n int) {
	if p.target.Segments != nil || len(p.reports) == 0 {
		return 0
	}
	seals, err := commitlog.ReadSeals(v.fs, p.target.Dir)
	for _, r := range p.reports[:len(p.reports)-1] {
		if seal, ok := seals[r.base]; err != nil || !ok || seal.SizeBytes < r.bytes {
			n++
		}
	}
	return n
}

// tellUnreadable tells what of a partition could not be read, and whether there was any.
func (v *verifier) tellUnreadable(p *partitionCheck) (any bool) {
	for _, err := range p.failed {
		if err != nil {
			any = true
			v.summary.Unreadable++
			v.o.Unreadable(p.target, err)
		}
	}
	return any
}

// unreadable tells an error of the disk, or keeps it as the one that ends all.
func (v *verifier) unreadable(t Target, err error) {
	if v.o.Unreadable != nil && v.caller.Err() == nil {
		v.summary.Unreadable++
		v.o.Unreadable(t, err)
	} else if v.failed == nil {
		v.failed = err
	}
}

func (v *verifier) finish(p *partitionCheck) {
	unreadable := v.tellUnreadable(p)
	if p.folder == nil {
		v.report(p.before)
		return
	}
	v.summary.Partitions++
	end := int64(0)
	for i := range p.reports {
		r := &p.reports[i]
		v.summary.Segments++
		v.summary.Batches += r.batches
		v.summary.Records += r.records
		v.summary.Bytes += r.bytes
		end = max(end, r.next)
	}
	v.summary.Unproven += v.unproven(p)
	if !unreadable {
		if err := p.folder.wholeLog(p.reports, p.around, p.closed(), p.interval); err != nil {
			v.unreadable(p.target, err)
		}
	}
	complete := len(p.reports) > 0 && p.target.Segments == nil && !unreadable
	if complete && p.target.isMetadata() {
		p.folder.metadataRange(end)
	}
	all := slices.Concat(p.before, p.folder.finds.sorted())
	for i := range p.reports {
		all = append(all, p.reports[i].findings...)
	}
	if p.target.Mark == "delete" { // its files are removed one by one: what is there counts
		all = slices.DeleteFunc(all, func(f Finding) bool { return !slices.Contains(changedBytes, f.Kind) })
	}
	if complete && p.dir != nil && !p.folder.inUse {
		all = append(all, p.dir.checkOffsets(p.target, end, func() bool { return v.ofAnother(p) })...)
	}
	if len(p.reports) == 0 && p.target.Segments == nil {
		v.hollow = append(v.hollow, p)
	}
	if v.o.ends != nil && !unreadable && p.target.Segments == nil && p.target.Mark == "" {
		v.o.ends(p.target, end)
	}
	if len(all) > 0 && v.o.keep != nil {
		v.o.keep(p.target, p.reports)
	}
	v.report(all)
}

func (v *verifier) report(all []Finding) {
	for _, f := range all {
		v.summary.Findings[f.Severity]++
		v.summary.MissingRecords += f.missing
		if f.Kind == PartitionMissing {
			v.summary.MissingPartitions++
		}
		if v.o.Report != nil {
			v.o.Report(f)
		}
	}
}
