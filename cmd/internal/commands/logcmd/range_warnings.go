package logcmd

import (
	"fmt"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

// checkOffset warns if an offset looks like a timestamp and is past the end of every log. The warning ends with advice,
// followed by the formatted time.
func (o *options) checkOffset(in input, flag string, offset int64, advice string) {
	ms, resembles := human.ResemblesTime(offset, in.zone)
	if !resembles {
		return
	}
	for _, t := range in.targets {
		config, _ := in.settings.Topic(t)
		// The command itself reports a log that cannot be opened.
		if log, err := target.OpenForScan(o.fs, t, config); err == nil {
			end := log.EndOffset()
			if _ = log.Close(); offset <= end {
				return
			}
		}
	}
	o.warnOfInput(fmt.Sprintf("%s %d is read as an offset, and is past the end of the log; if you meant a time, %s %s",
		flag, offset, advice, human.FormatTime(ms, in.zone)))
}

// explainEmptyRange prints the range that each log covers, after --from and --to have matched nothing.
func (o *options) explainEmptyRange(in input, a catOptions, targets ...target.Target) {
	if a.from+a.to == "" {
		return
	}
	for _, t := range targets[:min(len(targets), human.MaxListed)] {
		config, _ := in.settings.Topic(t)
		if e, err := inspect.ReadExtent(o.fs, t, config); err == nil { // the note is optional
			fmt.Fprintf(o.env.Stderr, "note: %s: nothing was found in the range; the log holds %s\n", t.Name(),
				extentText(e, in.zone))
		}
	}
}

func extentText(e inspect.Extent, zone *time.Location) string {
	text := offsetsText(e.Start, e.End)
	if e.FirstMs >= 0 && e.LargestMs >= 0 {
		text += fmt.Sprintf(", from %s to %s", human.FormatTime(e.FirstMs, zone), human.FormatTime(e.LargestMs, zone))
		if e.LargestIsMarker {
			text += " (the time of a transaction marker)"
		}
	}
	return text
}
