package logcmd

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8/decor"

	"tidemark/cmd/internal/output/progressbar"
	"tidemark/internal/offline/target"
)

// progress shows a bar of the bytes read so far, if standard error is a terminal. For a cluster, it counts offsets.
type progress struct {
	done    atomic.Int64
	bar     *progressbar.Bar
	stop    chan struct{}
	ticking sync.WaitGroup

	// While the bar is shown, other output to the terminal is redirected so that it appears above the bar.
	restore []func()
}

// startProgress shows a bar whose total is the size of the given partitions.
func (o *options) startProgress(what string, targets []target.Target) *progress {
	if o.readsCluster() {
		return o.startClusterProgress(what, targets)
	}
	return o.startProgressOf(what, func() int64 { return target.SizeBytes(o.fs, targets) })
}

func (o *options) startClusterProgress(what string, targets []target.Target) *progress {
	var total int64
	for _, t := range targets {
		if info := t.Source.Info(); info.Err == nil {
			total += info.End - info.Start
		}
	}
	return o.startOffsetsProgress(what, total)
}

// startOffsetsProgress prints lines instead of a bar if standard error is not a terminal.
func (o *options) startOffsetsProgress(what string, total int64) *progress {
	if o.stderr.terminal {
		return o.startBar(what, total, decor.CountersNoUnit("%d / %d offsets"), decor.AverageSpeed(0, "%.0f/s"))
	}
	p := noProgress()
	p.every(progressbar.LineInterval, func() {
		done := min(p.done.Load(), total)
		fmt.Fprintf(o.env.Stderr, "progress: %d of %d offsets (%.0f%%)\n", done, total,
			100*float64(done)/float64(max(total, 1)))
	})
	return p
}

// startProgressOf shows a bar if standard error is a terminal. It computes the total only in that case.
func (o *options) startProgressOf(what string, size func() int64) *progress {
	if !o.stderr.terminal {
		return noProgress()
	}
	return o.startBar(what, size(), decor.CountersKibiByte("% .1f / % .1f"),
		decor.AverageSpeed(decor.SizeB1024(0), "% .1f"))
}

func (o *options) startBar(what string, total int64, counters, speed decor.Decorator) *progress {
	p := noProgress()
	p.bar = progressbar.Start(o.stderr.stream(), total, []decor.Decorator{decor.Name(what + " "), counters},
		decor.Name(" "), speed, decor.Name(" "), decor.AverageETA(decor.ET_STYLE_GO))
	for _, out := range []*output{o.stdout, o.stderr} {
		if out.terminal {
			p.restore = append(p.restore, out.redirect(p.bar))
		}
	}
	p.every(200*time.Millisecond, func() { p.bar.Set(p.done.Load()) })
	return p
}

// bytesProgress shows a progress bar unless total is 0.
func (o *options) bytesProgress(what string, total int64) (add func(int64), end func()) {
	bar := noProgress()
	if total > 0 {
		bar = o.startProgressOf(what, func() int64 { return total })
	}
	return bar.add, bar.end
}

// offsetsProgress shows the progress unless total is 0.
func (o *options) offsetsProgress(what string, total int64) (add func(int64), end func()) {
	bar := noProgress()
	if total > 0 {
		bar = o.startOffsetsProgress(what, total)
	}
	return bar.add, bar.end
}

func noProgress() *progress { return &progress{stop: make(chan struct{})} }

// every calls show at an interval until the progress ends.
func (p *progress) every(interval time.Duration, show func()) {
	p.ticking.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				show()
			case <-p.stop:
				return
			}
		}
	})
}

// add may be called by several goroutines.
func (p *progress) add(bytes int64) { p.done.Add(bytes) }

// end removes the bar and restores the streams.
func (p *progress) end() {
	close(p.stop)
	p.ticking.Wait()
	if p.bar == nil {
		return
	}
	p.bar.End()
	for _, restore := range p.restore {
		restore()
	}
}
