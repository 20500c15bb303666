// Package progressbar draws a progress bar that fits the width of the terminal.
package progressbar

import (
	"io"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
)

// LineInterval is the time between the lines of progress that a command prints if it has no terminal.
const LineInterval = 10 * time.Second

// Bar is redrawn in the background until End is called.
type Bar struct {
	container *mpb.Progress
	bar       *mpb.Bar
	total     int64
}

// Start shows a bar and a percentage between two lists of decorators.
func Start(terminal io.Writer, total int64, left []decor.Decorator, right ...decor.Decorator) *Bar {
	container := mpb.New(mpb.WithOutput(terminal), mpb.WithWidth(40))
	return &Bar{container, container.AddBar(total, mpb.BarRemoveOnComplete(), mpb.PrependDecorators(left...),
		mpb.AppendDecorators(append([]decor.Decorator{decor.Percentage()}, right...)...)), total}
}

// Set updates the bar. It stays below the total, because a complete bar disappears.
func (b *Bar) Set(done int64) { b.bar.SetCurrent(min(done, b.total-1)) }

// Write prints text above the bar.
func (b *Bar) Write(p []byte) (int, error) { return b.container.Write(p) }

// End removes the bar.
func (b *Bar) End() {
	b.bar.Abort(true)
	b.container.Wait()
}
