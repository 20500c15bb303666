package logcmd

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// A record with a future timestamp matches every lookup that reaches it, so find must point it out.
func TestFindWarnsOfFutureRecord(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	var b record.Builder
	b.Reset(record.DefaultBuilderOptions())
	for _, age := range []time.Duration{3 * time.Hour, -300 * 24 * time.Hour, time.Hour} {
		if err := b.Append(now.Add(-age).UnixMilli(), nil, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	mustWrite(t, filepath.Join(dir, layout.FileName(0, layout.Log)), b.Bytes())
	for _, tt := range []struct {
		time, want string
		warns      bool
	}{{"4h ago", "offset 0 ", false}, {"2h ago", "offset 1 ", true}, {"max", "offset 1 ", false}} {
		out, errs, status := call(t, "log", "find", "--time", tt.time, dir)
		if status != 0 || !strings.Contains(out, tt.want) || strings.Contains(errs, "in the future") != tt.warns {
			t.Errorf("%s: status %d\n%s%s", tt.time, status, out, errs)
		}
	}
}
