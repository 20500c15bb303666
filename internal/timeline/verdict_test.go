package timeline

import (
	"strings"
	"testing"
	"time"
)

func TestAdvice(t *testing.T) {
	for want, change := range map[string]func(*Lookups){
		"":                                    func(*Lookups) {},
		"missing in 2":                        func(m *Lookups) { m.missing = 2 },
		"empty in 1":                          func(m *Lookups) { m.Timeless = 1 },
		"in the future":                       func(m *Lookups) { m.future = 1 },
		"scan about 64.0 MiB":                 func(m *Lookups) { m.ByTime = 64 << 20 },
		"from 4194304 to 4096":                func(m *Lookups) { m.ByOffset, m.interval = 4<<20, 4<<20 },
		"read 64 times less":                  func(m *Lookups) { m.ByOffset = 4 << 20 },
		"from 200.0 MiB to about 5.0 MiB":     func(m *Lookups) { m.IndexBytes, m.interval = 200<<20, 1 },
		"leave 2.5 MiB more memory":           func(m *Lookups) { m.Cached = 0.5 },
		"raise index.interval.bytes to 16384": func(m *Lookups) { m.Cached = 0.25 },
	} {
		m := Lookups{LogBytes: 1 << 30, IndexBytes: 5 << 20, ByOffset: 4200, ByTime: 4200, Cached: 1, interval: 4096}
		change(&m)
		if got := m.Advice(); len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestRetentionDeletesWhatWasPredicted(t *testing.T) {
	log := write(t, steady(3000, Second), 2)
	log.UpdateHighWatermark(3000)
	deleted := func(nowMs int64) int64 {
		before := placed(t, &log.Reader).Bytes
		_, err := log.DeleteOldSegments(time.UnixMilli(nowMs))
		must(t, err)
		return before - placed(t, &log.Reader).Bytes
	}
	cfg := log.Config()
	d := placed(t, &log.Reader).NextDeletion(cfg, 3000, began)
	if d.Bytes == 0 || deleted(d.DueMs-1) != 0 || deleted(d.DueMs) != d.Bytes {
		t.Errorf("by time: %+v did not come true", d)
	}
	cfg.RetentionMs, cfg.RetentionBytes = -1, 90_000
	log.UpdateConfig(cfg)
	if d = placed(t, &log.Reader).NextDeletion(cfg, 3000, began); d.DueMs != 0 || deleted(began) != d.Bytes {
		t.Errorf("by size: %+v did not come true", d)
	}
	d = placed(t, &log.Reader).NextDeletion(cfg, 3000, began)
	cfg.RetentionBytes -= d.Growth
	if log.UpdateConfig(cfg); d.DueMs != -1 || deleted(began) != d.Bytes {
		t.Errorf("after growth: %+v did not come true", d)
	}
}
