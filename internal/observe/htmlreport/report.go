// Package htmlreport renders the web UI for log directories as one self-contained file, and adds the results of a full
// scan.
//
// report.go measures the logs, and source.go presents them to package web. page.go, scan.go and the chart_ files
// compute plain structs, which the files in templates/ turn into HTML together with those of package web.
package htmlreport

import (
	"cmp"
	"context"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/observe/web"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Options configures [Write].
type Options struct {
	Settings *target.Settings // required
	Now      time.Time
	Zone     *time.Location
	Title    string   // the paths that the report covers
	LogDirs  []string // log directories that the report covers completely
	// MaxPartitions limits the partitions that get charts. The others appear only in the table.
	MaxPartitions int
	Progress      func(bytes int64) // may be nil
	Omitted       []target.Omission
}

// report holds the statistics and findings to render.
type report struct {
	Title      string
	Made       string
	Summary    *verify.Summary
	LogBytes   int64
	IndexBytes int64
	Partitions []*partitionReport
	Drawn      []*partitionReport
	Findings   []verify.Finding
	More       int64 // findings that are not listed
	zone       *time.Location
	nowMs      int64
	corrupt    map[string]map[int64]bool // base offsets of corrupt segments, by directory
}

func (r *report) time(ms int64) string { return human.FormatTime(ms, r.zone) }

type partitionReport struct {
	Target    target.Target
	Stats     *inspect.Statistics
	Residency *indexstats.Residency
	Findings  int
	report    *report

	// The remaining fields are set only if the partition gets charts.
	anchor      string
	shown       web.Partition
	blockingTxn *web.Transaction // the open transaction at the last stable offset
}

// maxListed limits the findings on the page and the segments listed for a partition.
const maxListed = 500

// Write verifies and measures the given partitions and writes the page. The page has no scripts and loads nothing.
// Errors come from the disk or from w.
func Write(ctx context.Context, fsys vfs.FS, targets []target.Target, o Options, w io.Writer) error {
	r := &report{
		Title: o.Title, Made: human.FormatTime(o.Now.UnixMilli(), o.Zone), zone: o.Zone, nowMs: o.Now.UnixMilli(),
		corrupt: map[string]map[int64]bool{},
	}
	for _, t := range targets {
		if t.LinkError() != nil {
			return t.LinkError()
		}
		var files fileSample
		residency, err := indexstats.CacheResidency(fsys, t, files.add) // before the report's own reads fill the cache
		if err != nil {
			return err
		}
		residency.Files = files.kept
		r.Partitions = append(r.Partitions, &partitionReport{Target: t, report: r, Residency: residency})
	}
	s := &source{fs: fsys, o: o, report: r}
	s.diagnose(ctx, targets) // runs before the statistics are held in memory, to lower peak usage
	found := make(map[string]int)
	listed := make(map[verify.Severity][]verify.Finding)
	summary, err := verify.Run(ctx, fsys, targets, verify.Options{
		Settings: o.Settings, Progress: o.Progress, NowMs: r.nowMs,
		Report: func(f verify.Finding) {
			r.noteCorruption(f)
			found[f.Topic+" "+itoa(int64(f.Partition))]++
			if len(listed[f.Severity]) < maxListed {
				listed[f.Severity] = append(listed[f.Severity], f)
			}
		},
	})
	if err != nil {
		return err
	}
	for _, severity := range verify.Severities {
		r.Findings = append(r.Findings, listed[severity]...)
	}
	r.Findings = r.Findings[:min(len(r.Findings), maxListed)]
	r.Summary, r.More = summary, summary.Found()-int64(len(r.Findings))
	for _, p := range r.Partitions {
		t := p.Target
		p.Findings = found[t.Topic+" "+itoa(int64(t.Partition))]
		if p.Stats, err = inspect.ComputeStatistics(fsys, t, o.Settings, o.Now, nil); err != nil {
			return err
		}
		r.LogBytes += p.Stats.LogBytes
		r.IndexBytes += p.Stats.IndexBytes
	}
	r.Drawn = slices.DeleteFunc(slices.Clone(r.Partitions), func(p *partitionReport) bool { return p.Stats.Batches == 0 })
	slices.SortStableFunc(r.Drawn, func(a, b *partitionReport) int {
		return cmp.Or(cmp.Compare(b.Findings, a.Findings), cmp.Compare(b.Stats.LogBytes, a.Stats.LogBytes))
	})
	r.Drawn = r.Drawn[:min(len(r.Drawn), max(o.MaxPartitions, 0))]
	for i, p := range r.Drawn {
		p.anchor = "partition-" + itoa(int64(i))
	}
	s.readGroups(targets)
	return r.write(ctx, s, w)
}

// noteCorruption marks a segment as corrupt if a finding reports an error in its log or in one of its indexes.
func (r *report) noteCorruption(f verify.Finding) {
	base, suffix, ok := layout.ParseFile(filepath.Base(f.File))
	wrongLog := suffix == layout.Log && f.Severity == verify.Error
	wrongIndex := strings.HasSuffix(suffix, "index") && f.Severity != verify.Note
	if !ok || !wrongLog && !wrongIndex {
		return
	}
	dir := filepath.Dir(f.File)
	if r.corrupt[dir] == nil {
		r.corrupt[dir] = map[int64]bool{}
	}
	r.corrupt[dir][base] = true
}
