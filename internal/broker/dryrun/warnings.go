package dryrun

import (
	"context"
	"log/slog"

	"tidemark/internal/base/locks"
)

// BufferWarnings returns a logger that buffers warnings and errors until release writes them to the given logger. It
// drops lower levels, which describe steps that a dry run does not perform.
func BufferWarnings(to *slog.Logger) (held *slog.Logger, release func()) {
	lines := new(bufferedLines)
	return slog.New(bufferingHandler{to.Handler(), lines}), func() {
		lines.mu.Lock()
		defer lines.mu.Unlock()
		for _, write := range lines.writes {
			write()
		}
	}
}

type bufferedLines struct {
	mu     locks.Mutex
	writes []func()
}

type bufferingHandler struct {
	to    slog.Handler
	lines *bufferedLines
}

func (h bufferingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return bufferingHandler{h.to.WithAttrs(attrs), h.lines}
}

func (h bufferingHandler) WithGroup(name string) slog.Handler {
	return bufferingHandler{h.to.WithGroup(name), h.lines}
}

func (h bufferingHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.to.Enabled(ctx, level)
}

func (h bufferingHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	h.lines.mu.Lock()
	defer h.lines.mu.Unlock()
	h.lines.writes = append(h.lines.writes, func() { _ = h.to.Handle(ctx, r) }) // a Logger ignores this error too
	return nil
}
