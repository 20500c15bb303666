package htmlreport

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/observe/web"
	"tidemark/internal/observe/why"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/vfs"
)

// source implements [web.ReportSource] for log directories.
type source struct {
	fs     vfs.FS
	o      Options
	report *report
	open   []*partitionReport // open partitions of the topic being rendered

	diagnosis    *why.Report
	diagnosisErr error

	siblings  []target.Target           // the live partitions in the directories, selected or not
	positions map[string][]web.Position // by topic
	groupsErr error                     // why positions may be incomplete
	ids       map[int64]string          // transactional ids; nil until one is needed
}

func (s *source) readGroups(targets []target.Target) {
	s.positions = map[string][]web.Position{}
	s.siblings, s.groupsErr = inspect.WithSiblings(s.fs, targets)
	for _, t := range s.siblings {
		if t.Topic != kafka.OffsetsTopic {
			continue
		}
		stored, err := inspect.ReadGroups(s.fs, t, s.o.Settings, nil)
		if err == nil && stored.Corruption != "" {
			err = errors.New(stored.Corruption)
		}
		s.groupsErr = cmp.Or(s.groupsErr, err)
		for _, g := range stored.Groups {
			for _, at := range g.Offsets {
				s.positions[at.Topic] = append(s.positions[at.Topic],
					web.Position{Group: g.ID, Partition: at.Partition, Offset: at.Offset})
			}
		}
	}
}

func (s *source) diagnose(ctx context.Context, targets []target.Target) {
	disk := why.Disk{FS: s.fs, Targets: targets, LogDirs: s.o.LogDirs, Settings: s.o.Settings, Now: s.o.Now}
	s.diagnosis, s.diagnosisErr = why.DiagnoseDirs(ctx, disk, why.Question{})
}

func (s *source) topics() []web.Topic {
	topics := map[string]web.Topic{}
	for _, p := range s.report.Partitions {
		t := topics[p.Target.Topic]
		t.Name, t.Partitions, t.Bytes = p.Target.Topic, t.Partitions+1, t.Bytes+p.Stats.LogBytes
		if p.anchor != "" {
			t.Anchor = topicAnchor(t.Name)
		}
		topics[t.Name] = t
	}
	return slices.Collect(maps.Values(topics))
}

func topicAnchor(topic string) string { return "topic-" + topic }

func (s *source) Partitions(string) (out []web.Partition) {
	for _, p := range s.open {
		out = append(out, p.shown)
	}
	return out
}

func (s *source) Positions(_ context.Context, topic string) ([]web.Position, error) {
	return s.positions[topic], s.groupsErr
}

func (s *source) Transaction(_ context.Context, shown web.Partition) *web.Transaction {
	return s.open[slices.IndexFunc(s.open, func(p *partitionReport) bool { return p.shown.Log == shown.Log })].blockingTxn
}

func (s *source) openLog(p *partitionReport) error {
	if err := s.findBlockingTxn(p); err != nil {
		return err
	}
	t, retention := p.Target, p.Stats.Retention
	cfg, indexes := indexstats.Config(s.fs, t, s.o.Settings), p.Stats.Indexes
	indexes.SetResidency(p.Residency.Indexes())
	cfg.RetentionMs, cfg.RetentionBytes = retention.RetentionMs, retention.RetentionBytes
	log, err := target.OpenLog(s.fs, t, cfg)
	if err != nil {
		return err
	}
	s.open = append(s.open, p)
	p.shown = web.Partition{Topic: t.Topic, ID: t.Partition, Log: log, HighWatermark: log.EndOffset(),
		OnlyTidemark: p.Stats.OnlyTidemark, Corrupt: map[int64]bool{}, Indexes: &indexes}
	maps.Copy(p.shown.Corrupt, s.report.corrupt[filepath.Clean(t.Dir)])
	if retention.Assumed {
		p.shown.RetentionNote = assumedNote
	}
	return nil
}

func (s *source) findBlockingTxn(p *partitionReport) error {
	_, err := inspect.Transactions(s.fs, p.Target, nil, func(x inspect.Transaction) error {
		if x.State == "open" && (p.blockingTxn == nil || x.FirstOffset < p.blockingTxn.FirstOffset) {
			if s.ids == nil {
				s.ids = inspect.TransactionalIDs(s.fs, s.siblings)
			}
			p.blockingTxn = &web.Transaction{ID: s.ids[x.ProducerID], ProducerID: x.ProducerID, FirstOffset: x.FirstOffset}
		}
		return nil
	})
	return err
}

func (s *source) closeLogs() {
	for _, p := range s.open {
		p.closeLog()
	}
	s.open = nil
}

func (p *partitionReport) closeLog() {
	if p.shown.Log != nil {
		_ = p.shown.Log.Close()
		p.shown.Log = nil
	}
}
