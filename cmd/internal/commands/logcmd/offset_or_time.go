package logcmd

import (
	"fmt"

	"tidemark/internal/human"
	"tidemark/internal/offline/target"
)

// asTime returns the time that a number stands for, if it looks like a timestamp and is past the end of every log.
func (o *options) asTime(in input, n int64) (ms int64, isTime bool) {
	ms, resembles := human.ResemblesTime(n, in.zone)
	if !resembles {
		return 0, false
	}
	for _, t := range in.targets {
		// The command itself reports a log that cannot be opened.
		if log, err := target.OpenForScan(o.FS, t, in.configOf(t)); err == nil {
			end := log.EndOffset()
			_ = log.Close()
			if n <= end {
				return 0, false
			}
		}
	}
	return ms, true
}

// maxPlausibleOffset separates the numbers that can only be times from those that a busy partition reaches.
const maxPlausibleOffset = 1_000_000_000_000

// offsetOrTime interprets a plain number in --from or --to.
func (o *options) offsetOrTime(in input, flag string, n int64) (isTime bool, _ error) {
	ms, isTime := o.asTime(in, n)
	if isTime && n < maxPlausibleOffset {
		return false, fmt.Errorf("%s %d is either an offset past the end of the log, or the time %s: pass %[1]s "+
			"offset:%[2]d or %[1]s time:%[2]d", flag, n, human.FormatTime(ms, in.zone))
	}
	return isTime, nil
}

// checkOffset rejects a time in a flag that takes only offsets. The error ends with advice, followed by that time.
func (o *options) checkOffset(in input, flag string, offset int64, advice string) error {
	if ms, isTime := o.asTime(in, offset); isTime {
		return fmt.Errorf("%s %d is past the end of the log; if you meant a time, %s %s", flag, offset, advice,
			human.FormatTime(ms, in.zone))
	}
	return nil
}
