package indexstats

import (
	"fmt"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
)

// statsOf describes 1 GiB in inactive segments, with an entry in both indexes every spacing bytes.
func statsOf(cfg commitlog.Config, segmentBytes, spacing int64) Stats {
	st := New(cfg)
	for range 1 << 30 / segmentBytes {
		st.AddSegment(Segment{SizeBytes: segmentBytes, OffsetEntries: segmentBytes/spacing - 1,
			TimeEntries: segmentBytes / spacing})
	}
	return st
}

func TestAdvice(t *testing.T) {
	for want, change := range map[string]func(*Stats){
		"":                           func(*Stats) {},
		"missing in 2":               func(m *Stats) { m.Missing = 2 },
		"empty in 1":                 func(m *Stats) { m.NoTimestamps = 1 },
		"in the future":              func(m *Stats) { m.Future = 1 },
		"scan about 64.0 MiB":        func(m *Stats) { m.ByTime = 64 << 20 },
		"index.interval.bytes=4096":  func(m *Stats) { m.ByOffset, m.Interval = 4<<20, 4<<20 },
		"read 64 times less":         func(m *Stats) { m.ByOffset = 4 << 20 },
		"leave more memory":          func(m *Stats) { m.Cached = 0.5 },
		"index.interval.bytes=16384": func(m *Stats) { m.Cached = 0.25 },
		"from 200.0 MiB to at most 5.0 MiB": func(m *Stats) {
			m.IndexBytes, m.PageBytes, m.Interval = 200<<20, 200<<20, 1
		},
	} {
		m := statsOf(commitlog.DefaultConfig(), 1<<30, 4096)
		change(&m)
		if got := m.Advice("t", false); len(got) != min(len(want), 1) || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("%v, want %q", got, want)
		}
	}
}

func TestConfigsAreRecommendedOnlyIfTheyHelp(t *testing.T) {
	const mib, gib, limit = 1 << 20, 1 << 30, 10 << 20
	for name, c := range map[string]struct {
		interval, indexLimit, sizeLimit  int32
		retention, segmentBytes, spacing int64
		want                             string
	}{
		"batches above any interval":    {4096, limit, 16 * mib, -1, 16 * mib, 16 << 10, ""},
		"batches above a wide interval": {128 << 10, limit, gib, -1, gib, mib, ""},
		"interval already raised":       {16384, limit, gib, -1, gib, 4200, ""},
		"rolled by time":                {4096, limit, 64 * mib, -1, mib, 4200, ""},
		"rolled by size":                {4096, limit, mib, -1, mib, 16 << 10, "segment.bytes=1073741824"},
		"small retention":               {4096, limit, mib, 7 * mib, mib, 16 << 10, ""},
		"rolled by index":               {4096, 1200, 16 * mib, -1, 1600 << 10, 16 << 10, "segment.index.bytes=10485760"},
		"index would fill next": {4096, 1200, mib, -1, mib, 16 << 10,
			"segment.bytes=1073741824,segment.index.bytes=10485760"},
		"dense and full": {0, limit, gib, -1, 128 * mib, 153, "index.interval.bytes=4096"},
	} {
		cfg := commitlog.DefaultConfig()
		cfg.IndexIntervalBytes, cfg.SegmentIndexBytes = c.interval, c.indexLimit
		cfg.SegmentBytes, cfg.RetentionBytes = c.sizeLimit, c.retention
		one, sum, got := statsOf(cfg, c.segmentBytes, c.spacing), Stats{Cached: -1}, ""
		one.SetResidency(KindResidency{Pages: 1})
		sum.Add(one)
		for _, a := range sum.Advice("t", true) {
			got += a.Configs
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
