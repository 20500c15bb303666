package logcmd

import (
	"cmp"
	"fmt"

	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

// latenessResult is the result of --lateness for one topic.
type latenessResult struct {
	Type    string `json:"type"` // "lateness"
	Topic   string `json:"topic"`
	Records int64  `json:"records"`
	Late    int64  `json:"lateRecords"`
	P50Ms   int64  `json:"p50Ms"`
	P90Ms   int64  `json:"p90Ms"`
	P99Ms   int64  `json:"p99Ms"`
	P999Ms  int64  `json:"p999Ms"`
	MaxMs   int64  `json:"maxMs"`
}

func (s *selection) printLateness(targets []target.Target) error {
	var l inspect.Lateness
	var dirs []string
	status := s.each("histogram", targets, func(p partitionScan) error {
		dirs = append(dirs, p.target.Dir)
		return l.Scan(s.FS, p.target, p.config, p.wanted, p.registry)
	})
	r := latenessResult{"lateness", targets[0].Topic, l.Records, l.Late, l.Percentile(500), l.Percentile(900),
		l.Percentile(990), l.Percentile(999), l.MaxMs}
	if s.JSON {
		return cmp.Or(s.Emit(s.withOmitted(r, r.Topic, dirs...)), status)
	}
	fmt.Fprintf(s.Env.Stdout, "%s: %s of %s are behind an earlier record of their partition\n", r.Topic,
		numFmt.Number(r.Late), numFmt.Count(r.Records, "record"))
	if r.Records > 0 {
		span := human.FormatDuration
		fmt.Fprintf(s.Env.Stdout, "p50    %s\np90    %s\np99    %s\np99.9  %s\nmax    %s\n", span(r.P50Ms), span(r.P90Ms),
			span(r.P99Ms), span(r.P999Ms), span(r.MaxMs))
	}
	return status
}
