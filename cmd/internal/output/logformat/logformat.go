// Package logformat writes the log of a node as text or as JSON.
package logformat

import (
	"cmp"
	"encoding"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"

	"tidemark/internal/human/printable"
)

// With the JSON format, everything on standard error is JSON, except for a crash of the Go runtime. Standard output
// remains text, because scripts wait there for "tidemark is ready on".

// Variable is the environment variable that selects the format, for containers and services.
const Variable = "TIDEMARK_LOG_FORMAT"

// Format is the name of a format, as a user gave it. The empty name leaves the choice to [Variable].
type Format string

func (f Format) name() string {
	return strings.ToLower(cmp.Or(string(f), strings.TrimSpace(os.Getenv(Variable)), "text"))
}

// IsJSON reports whether each line must be a JSON object.
func (f Format) IsJSON() bool { return f.name() == "json" }

// Check returns an error if there is no such format.
func (f Format) Check() error {
	switch {
	case f.IsJSON() || f.name() == "text":
		return nil
	case f == "":
		return fmt.Errorf("%s=%q is not valid: use text or json", Variable, os.Getenv(Variable))
	}
	return fmt.Errorf("--log-format %q is not valid: use text or json", string(f))
}

// Logger returns a logger that writes messages at or above level.
func (f Format) Logger(w io.Writer, level slog.Level) *slog.Logger {
	if isJournal(w) {
		journal := &journalWriter{out: w}
		return slog.New(journalHandler{f.handler(journal, level), journal})
	}
	return slog.New(f.handler(w, level))
}

func (f Format) handler(w io.Writer, level slog.Level) slog.Handler {
	if f.IsJSON() {
		w = &printable.Writer{Out: w} // the JSON handler leaves C1 and bidirectional controls unescaped
		return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: asInText})
	}
	return slog.NewTextHandler(w, &slog.HandlerOptions{Level: level})
}

// asInText formats a value as the text handler would, unless JSON has a type for it. By default, slog writes a duration
// as nanoseconds and an id as 16 numbers, and exposes fields that a String method hides.
func asInText(_ []string, a slog.Attr) slog.Attr {
	switch a.Value.Kind() {
	case slog.KindDuration:
		return slog.String(a.Key, a.Value.String())
	case slog.KindAny:
		switch value := a.Value.Any().(type) {
		case nil, []string, []int, []int32, []int64, encoding.TextMarshaler:
		default:
			return slog.String(a.Key, fmt.Sprintf("%+v", value))
		}
	default:
	}
	return a
}
