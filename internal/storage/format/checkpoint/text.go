package checkpoint

import (
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"tidemark/vfs"
)

// MalformedError reports a file that does not have the expected format.
type MalformedError struct {
	File   string
	Line   int    // starts at 1; 0 if the error concerns the whole file
	Text   string // content of the line
	Reason string
}

// Error includes the file and line. For a checkpoint line, it starts like Kafka's message: "Malformed line in
// checkpoint file [PATH]: LINE".
func (e *MalformedError) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("malformed file [%s]: %s", e.File, e.Reason)
	}
	return fmt.Sprintf("Malformed line in checkpoint file [%s]: %s (line %d: %s)", e.File, e.Text, e.Line, e.Reason)
}

const textVersion = 0

// MinTextBytes is the size of a checkpoint that was written without entries.
const MinTextBytes = int64(len("0\n0\n"))

// readText reads a checkpoint file and passes the fields of every entry to the parse callback. An absent file has no
// entries.
func readText(fsys vfs.FS, name string, nFields int, parse func(fields []string) error) error {
	data, err := vfs.ReadSmallFile(fsys, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read checkpoint: %w", err)
	}
	return parseText(name, string(data), nFields, parse)
}

func parseText(name, data string, nFields int, parse func(fields []string) error) error {
	lines := splitLines(data)
	malformed := func(i int, reason string) error {
		return &MalformedError{File: name, Line: i + 1, Text: lines[i], Reason: reason}
	}
	if len(lines) == 0 {
		return nil
	}
	if version, err := parseInt(lines[0], 32); err != nil {
		return malformed(0, "the version is not a number")
	} else if version != textVersion {
		return malformed(0, fmt.Sprintf("unknown version, expected %d", textVersion))
	}
	// Kafka's CheckpointFile treats a file that ends after the version as empty.
	if len(lines) == 1 {
		return nil
	}
	count, err := parseInt(lines[1], 32)
	if err != nil {
		return malformed(1, "the number of entries is not a number")
	}
	for i, line := range lines[2:] {
		fields, ok := splitFields(line, nFields)
		if !ok {
			return malformed(i+2, fmt.Sprintf("expected %d fields", nFields))
		}
		if err := parse(fields); err != nil {
			return malformed(i+2, err.Error())
		}
	}
	if entries := int64(len(lines) - 2); entries != count {
		return malformed(1, fmt.Sprintf("the file has %d entries", entries))
	}
	return nil
}

// splitLines splits at LF, CR and CR LF. A trailing newline does not start another line.
func splitLines(data string) []string {
	data = strings.ReplaceAll(data, "\r\n", "\n")
	data = strings.ReplaceAll(data, "\r", "\n")
	if data == "" {
		return nil
	}
	return strings.Split(strings.TrimSuffix(data, "\n"), "\n")
}

// splitFields splits at runs of whitespace. Trailing whitespace is allowed, but leading whitespace is not.
func splitFields(line string, n int) ([]string, bool) {
	fields := strings.FieldsFunc(line, isBlank)
	ok := len(fields) == n && !isBlank(rune(line[0]))
	return fields, ok
}

func isBlank(r rune) bool { return r == ' ' || r >= '\t' && r <= '\r' }

// parseInt reads a decimal number with an optional sign, of 32 or 64 bits.
func parseInt(s string, bits int) (int64, error) {
	v, err := strconv.ParseInt(s, 10, bits)
	if err != nil {
		return 0, fmt.Errorf("%q is not a %d-bit integer", s, bits)
	}
	return v, nil
}

// writeText writes a checkpoint file of the given entry lines.
func writeText(fsys vfs.FS, name string, entries []string) error {
	if err := vfs.WriteFileAtomic(fsys, name, formatText(entries)); err != nil {
		return fmt.Errorf("write checkpoint: %w", err)
	}
	return nil
}

func formatText(entries []string) []byte {
	text := fmt.Appendf(nil, "%d\n%d\n", textVersion, len(entries))
	for _, e := range entries {
		text = append(append(text, e...), '\n')
	}
	return text
}
