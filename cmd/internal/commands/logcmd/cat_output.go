package logcmd

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
)

func (o *options) checkFormat(a catOptions) error {
	if a.format == "raw" && (o.JSON || a.showHeaders || a.control) {
		return errors.New("--format raw prints only values: it cannot be combined with --json, --headers or --control")
	}
	return nil
}

// recordOutput returns standard output. Raw values are escaped only on a terminal.
func (o *options) recordOutput(a catOptions) io.Writer {
	if a.format == "raw" && !cli.IsTerminal(o.Stdout.Underlying()) {
		return o.Stdout.Unescaped()
	}
	return o.Stdout
}

func (c *catRun) recordFormat(t target.Target) inspect.Format {
	a := &c.a
	p := recordPrinter{zone: c.zone, headers: a.showHeaders}
	if len(c.targets) > 1 || c.live.incomplete || c.live.addedPartitions {
		p.prefix = printable.Line(t.Name()) + "\t"
	}
	switch {
	case c.JSON:
		return jsonFormat(t)
	case a.format == "hex":
		return p.hex
	case a.format == "raw":
		return p.raw
	}
	return p.text
}

// watchedWriter records whether anything was written, so that an empty result can be explained.
type watchedWriter struct {
	*bufio.Writer
	used bool
}

func (w *watchedWriter) Write(p []byte) (int, error) {
	w.used = true
	return w.Writer.Write(p)
}

// recordPrinter has an [inspect.Format] for each value of --format.
type recordPrinter struct {
	prefix  string
	zone    *time.Location
	headers bool
}

func (recordPrinter) raw(out []byte, r *inspect.DecodedRecord) ([]byte, error) {
	value := []byte(r.Value)
	if d := r.DecodedValue; d != nil && d.Error == "" {
		value = d.JSON
	}
	return append(append(slices.Grow(out, len(value)+1), value...), '\n'), nil
}

func (p recordPrinter) hex(out []byte, r *inspect.DecodedRecord) ([]byte, error) {
	out = fmt.Appendf(out, "%soffset %d  %s  ", p.prefix, r.Offset, human.FormatTime(r.Timestamp, p.zone))
	if r.Aborted {
		out = append(out, "aborted  "...)
	}
	out = fmt.Appendf(out, "key %s\n%svalue %s\n%s", sizeText(r.Key), hex.Dump(r.Key), sizeText(r.Value),
		hex.Dump(r.Value))
	if p.headers {
		for _, h := range r.Headers {
			out = fmt.Appendf(out, "header %s %s\n%s", headerText(h.Key), sizeText(h.Value), hex.Dump(h.Value))
		}
	}
	return out, nil
}

func (p recordPrinter) text(out []byte, r *inspect.DecodedRecord) ([]byte, error) {
	out = strconv.AppendInt(append(out, p.prefix...), r.Offset, 10)
	out = human.AppendTime(append(out, '\t'), r.Timestamp, p.zone)
	out = appendColumn(append(out, '\t'), r.Key, r.DecodedKey)
	out = appendColumn(append(out, '\t'), r.Value, r.DecodedValue)
	if p.headers {
		out = appendHeaders(append(out, '\t'), r.Headers)
	}
	if r.Aborted {
		out = append(out, "\taborted"...)
	}
	if r.Control != "" {
		out = append(append(out, "\tcontrol "...), r.Control...)
	}
	return append(out, '\n'), nil
}

func appendHeaders(out []byte, headers []inspect.Header) []byte {
	for i, h := range headers {
		if i > 0 {
			out = append(out, ',')
		}
		out = fmt.Appendf(out, "%s=%s", headerText(h.Key), headerText(h.Value))
	}
	return out
}

// headerText is like [columnText], but also quotes text that would look like several headers.
func headerText(b inspect.Text) string {
	text := columnText(b)
	if text == string(b) && strings.ContainsAny(text, `,="`) {
		return strconv.Quote(text)
	}
	return text
}

// appendColumn formats a key or value as JSON if it was decoded. JSON has its own escapes, so it needs no quotes.
func appendColumn(out []byte, stored inspect.Text, d *schemas.Decoded) []byte {
	switch {
	case d != nil && d.Error == "":
		return append(out, d.JSON...)
	case stored != nil && printable.IsASCIILine(stored):
		return append(out, stored...)
	}
	return append(out, columnText(stored)...)
}

func sizeText(b inspect.Text) string {
	if b == nil {
		return "null"
	}
	return numFmt.Count(int64(len(b)), "byte")
}

// columnText formats a key or value so that it fits one column: text as it is, text with control characters in quotes,
// and binary data in hex.
func columnText(b inspect.Text) string {
	if b == nil {
		return "null"
	}
	if !utf8.Valid(b) {
		return "0x" + hex.EncodeToString(b)
	}
	if text := string(b); printable.Line(text) == text {
		return text
	}
	quoted := strconv.Quote(string(b))
	if strings.Contains(quoted, `\x`) {
		return "0x" + hex.EncodeToString(b)
	}
	return quoted
}
