package budget

import (
	"log/slog"
	"strings"
	"testing"

	"tidemark/internal/config"
)

func TestCachesFitTheLimit(t *testing.T) {
	var logged strings.Builder
	props := FitMemory(map[string]string{config.MemoryKey: "268435456"}, 256<<20,
		slog.New(slog.NewTextHandler(&logged, nil)))
	if props[config.RemoteCacheKey] != "33554432" || !strings.Contains(logged.String(), "too large for the memory limit") {
		t.Errorf("%v\n%s", props, &logged)
	}
	c := &config.Broker{LogCleanerDedupeBufferSize: 128 << 20, LogCleanerThreads: 2}
	for limit, want := range map[int64]int64{NoLimit: 128 << 20, 256 << 20: 16 << 20, 64 << 20: 8 << 20} {
		if got := CleanerBytes(c, limit); got != want {
			t.Errorf("limit %d: the cleaner gets %d, want %d", limit, got, want)
		}
	}
}
