// Package rescue recovers data from the log directories of a stopped node: [Undelete], [Adopt], [AsOf] and [Cut].
// [Convert] turns a ZooKeeper-mode broker into a KRaft node. [Restore] creates a node from tiered storage, and
// [FromBackup] from a restore point.
//
// Each tool first reads the directories and makes a plan, which is a list of steps. A dry run only reports them. The
// steps are ordered so that an interruption at any point loses no record, and so that repeating the call finishes the
// work.
//
// The files of a tool start with its name. The other files are shared: plan.go runs the steps, node.go describes the
// source directories, destination.go and new_node.go create new ones, and read.go and write.go access logs. The rest
// each handle one kind of state, such as producers or transactions.
package rescue

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Options are shared by all tools. Every field but Apply is required.
type Options struct {
	FS       vfs.FS
	Clock    func() time.Time
	Zone     *time.Location // for times in messages
	Settings *target.Settings
	// Apply makes the changes. Without it, they are only reported.
	Apply bool
	// Report receives each [Action] before it is applied, each [Warning], and the results of the tool.
	Report func(any)
	// Progress is called when a long operation begins. It returns one function to report processed bytes and one to signal
	// completion.
	Progress func(what string, totalBytes int64) (add func(int64), end func())
}

// Action describes one step.
type Action struct {
	Type string `json:"type"` // "action"
	File string `json:"file"`
	What string `json:"what"`
	// WriteBytes estimates the disk space that the step needs.
	WriteBytes int64 `json:"writeBytes"`
	Applied    bool  `json:"applied"`
}

// Warning is something that the user should know about the result.
type Warning struct {
	Type string `json:"type"` // "warning"
	Kind string `json:"kind"`
	What string `json:"what"`
	// Left means that the tool could not do a part of its job.
	Left bool `json:"left"`
}

// Summary is the result of a tool.
type Summary struct {
	Type    string   `json:"type"` // "summary"
	Applied bool     `json:"applied"`
	Actions int      `json:"actions"`
	Left    int      `json:"left"` // number of warnings with Left set
	Kept    []string `json:"kept"` // backups of the changed files
}

type step struct {
	file, what string
	disk       string // an existing directory on the disk that receives writeBytes
	writeBytes int64
	readBytes  int64 // the step's share of the progress
	do         func() error
}

// planRunner collects the steps of one run of a tool and executes them. It also holds the locks and the result.
type planRunner struct {
	Options
	ctx     context.Context
	steps   []step
	locks   []*target.Lock
	summary Summary
	advance func(bytes int64) // reports progress while the steps run

	corruptFiles []string // files whose corruption was already reported
}

// run calls prepare, which must change nothing but may take locks, and then runs the steps that it has added.
func run(ctx context.Context, o Options, prepare func(*planRunner) error) (*Summary, error) {
	p := &planRunner{Options: o, ctx: ctx, summary: Summary{Type: "summary", Applied: o.Apply, Kept: []string{}}}
	defer func() {
		for _, l := range p.locks {
			l.Release(p.summary.Actions == 0)
		}
	}()
	if err := prepare(p); err != nil {
		return nil, err
	}
	if err := p.checkSpace(); err != nil {
		return nil, err
	}
	return &p.summary, p.runSteps()
}

func (p *planRunner) add(s step) { p.steps = append(p.steps, s) }

func (p *planRunner) runSteps() error {
	total := int64(0)
	for _, s := range p.steps {
		total += s.readBytes
	}
	add, end := p.Progress("write", total)
	defer end()
	p.advance = add
	for _, s := range p.steps {
		p.summary.Actions++
		p.Report(Action{Type: "action", File: s.file, What: s.what, WriteBytes: s.writeBytes, Applied: p.Apply})
		err := p.ctx.Err()
		if err == nil && p.Apply {
			err = s.do()
		}
		if err != nil {
			return fmt.Errorf("%s: %w; run the same command again to finish", s.file, err)
		}
	}
	return nil
}

func (p *planRunner) checkSpace() error {
	need := map[string]int64{}
	for _, s := range p.steps {
		if s.writeBytes > 0 {
			need[s.disk] += s.writeBytes
		}
	}
	for dir, bytes := range need {
		free, known, err := vfs.FreeBytes(p.FS, dir)
		if err != nil {
			return err
		}
		if known && free < bytes+repair.SpareBytes {
			if err := p.failUnlessDryRun("no-space", fmt.Errorf("%s: the operation needs %s, but only %s are free", dir,
				human.FormatBytes(bytes+repair.SpareBytes), human.FormatBytes(free))); err != nil {
				return err
			}
		}
	}
	return nil
}

// failUnlessDryRun returns err, except in a dry run, which only warns about it.
func (p *planRunner) failUnlessDryRun(kind string, err error) error {
	if p.Apply {
		return err
	}
	p.warn(kind, "%v", err)
	return nil
}

func (p *planRunner) warn(kind, format string, args ...any) {
	p.Report(Warning{Type: "warning", Kind: kind, What: fmt.Sprintf(format, args...)})
}

// warnIncomplete reports a part of the job that cannot be done.
func (p *planRunner) warnIncomplete(kind, format string, args ...any) {
	p.summary.Left++
	p.Report(Warning{Type: "warning", Kind: kind, What: fmt.Sprintf(format, args...), Left: true})
}

// checkUnused rejects a log directory that a broker uses. It writes nothing.
func (p *planRunner) checkUnused(dir string) error {
	holder, err := vfs.Locked(p.FS, filepath.Join(dir, layout.LockFile))
	if err != nil || holder == nil {
		return err
	}
	return p.failUnlessDryRun("in-use", inUse(dir, holder))
}

// lock locks a log directory against brokers until the tool ends. A dry run takes no lock.
func (p *planRunner) lock(dir string) error {
	if !p.Apply {
		return p.checkUnused(dir)
	}
	l, err := target.TakeLock(p.FS, dir)
	if errors.Is(err, vfs.ErrLocked) {
		return inUse(dir, err)
	}
	if err == nil {
		p.locks = append(p.locks, l)
	}
	return err
}

func inUse(dir string, holder error) error {
	return fmt.Errorf("%s: %w (%w); stop the broker first", dir, repair.ErrInUse, holder)
}
