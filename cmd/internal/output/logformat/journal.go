package logformat

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
)

// isJournal reports whether systemd has connected w to its journal. The variable alone does not show that, because
// processes with redirected output inherit it.
func isJournal(w io.Writer) bool {
	file, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil {
		return false
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}

// ErrorWriter returns a writer for error messages that bypass the logger. Each write must consist of whole lines.
func ErrorWriter(w io.Writer) io.Writer {
	if isJournal(w) {
		return &journalWriter{out: w, level: slog.LevelError}
	}
	return w
}

// journalWriter starts each line with a syslog priority, which the journal removes from the message.
type journalWriter struct {
	out   io.Writer
	mu    sync.Mutex // held by journalHandler while it sets the level and writes a record
	level slog.Level
}

func (w *journalWriter) Write(p []byte) (int, error) {
	var text []byte
	for line := range bytes.Lines(p) {
		text = fmt.Appendf(text, "<%d>%s", priority(w.level), line)
	}
	if _, err := w.out.Write(text); err != nil {
		return 0, err
	}
	return len(p), nil
}

func priority(level slog.Level) int {
	switch {
	case level >= slog.LevelError:
		return 3
	case level >= slog.LevelWarn:
		return 4
	case level >= slog.LevelInfo:
		return 6
	}
	return 7
}

// journalHandler passes the level of each record to the writer of its Handler.
type journalHandler struct {
	slog.Handler
	writer *journalWriter
}

func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	h.writer.mu.Lock()
	defer h.writer.mu.Unlock()
	h.writer.level = r.Level
	return h.Handler.Handle(ctx, r)
}

func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journalHandler{h.Handler.WithAttrs(attrs), h.writer}
}

func (h journalHandler) WithGroup(name string) slog.Handler {
	return journalHandler{h.Handler.WithGroup(name), h.writer}
}
