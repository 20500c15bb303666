package logcmd

import (
	"encoding/binary"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/record"
)

// countRecords fills the bars of a topic from its selected records. It counts them in small time intervals before the
// bars are known, and needs a second pass only if those intervals do not fit the bars.
func (r *histogramRun) countRecords(targets []target.Target) (counted []target.Target, status error) {
	tally := timeline.NewTally(r.step, r.Env.Now().UnixMilli())
	status = r.each("histogram", targets, func(p partitionScan) error {
		log, err := target.OpenForScan(r.FS, p.target, p.config)
		if err != nil {
			return err
		}
		defer log.Close()
		own := tally.EmptyCopy() // a log that fails must add nothing
		if err := r.eachSample(p, own.Add); err != nil {
			return err
		}
		tally.Merge(own)
		r.out.Outside += log.EndOffset() - log.StartOffset() // printBars subtracts the records in the bars
		counted = append(counted, p.target)
		return nil
	})
	r.first, r.last = tally.TimeRange()
	if err := r.makeBars(); err != nil {
		return nil, err
	}
	if !tally.AddTo(r.out.Bars) {
		if err := r.countAgain(counted); err != nil {
			return nil, err
		}
	}
	r.clipBars()
	return counted, status
}

func (r *histogramRun) countAgain(targets []target.Target) error {
	return r.each("histogram", targets, func(p partitionScan) error {
		return r.eachSample(p, func(s timeline.Sample) { timeline.AddSample(r.out.Bars, s) })
	})
}

func (r *histogramRun) eachSample(p partitionScan, add func(timeline.Sample)) error {
	size := func(out []byte, h *record.Header, rec *record.Record) []byte {
		return binary.AppendVarint(out, inspect.StoredBytes(h, rec))
	}
	return inspect.Extract(r.FS, p.target, p.config, p.wanted, p.registry, size, func(l inspect.Line) error {
		bytes, _ := binary.Varint(l.Text)
		add(timeline.Sample{Ms: l.Timestamp, Records: 1, Bytes: bytes})
		return nil
	})
}

// clipBars ends the first and the last bar with the range, because the records outside it were not counted.
func (r *histogramRun) clipBars() {
	bars := r.out.Bars
	if from := r.wanted.FromTime; from != nil && len(bars) > 0 {
		bars[0].From = max(bars[0].From, *from)
	}
	if to := r.wanted.ToTime; to != nil && len(bars) > 0 {
		bars[len(bars)-1].To = min(bars[len(bars)-1].To, *to)
	}
}
