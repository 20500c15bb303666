package logcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"tidemark/test/golden"
)

// TestLogRepairCommand repairs a directory on disk: first the dry run, then with --apply.
func TestLogRepairCommand(t *testing.T) {
	dir := golden.Load(t, "10-crash-flip-middle-segment").CopyDir(t, golden.Before)
	if out, errs, status := call(t, "log", "repair", dir); status != 1 || !strings.Contains(out, "would: ") {
		t.Errorf("dry run: status %d\n%s%s", status, out, errs)
	}
	out, errs, status := call(t, "log", "repair", "--apply", dir)
	if status != 0 || !strings.Contains(out, "0 errors and warnings remain") {
		t.Errorf("apply: status %d\n%s%s", status, out, errs)
	}
	if out, errs, status := call(t, "log", "verify", dir); status != 0 {
		t.Errorf("verify afterwards: status %d\n%s%s", status, out, errs)
	}
	if kept, _ := filepath.Glob(filepath.Join(dir, "cut-*")); len(kept) != 1 {
		t.Errorf("kept %v", kept)
	}
}

// TestLogCacheCommand measures files that were just written. Their residency may be unknown on some systems.
func TestLogCacheCommand(t *testing.T) {
	dir := golden.Load(t, "10-crash-intact").CopyDir(t, golden.After)
	out, errs, status := call(t, "log", "cache", "--json", dir)
	if status != 0 {
		t.Fatalf("status %d\n%s%s", status, out, errs)
	}
	var r struct {
		Type  string
		Files []struct {
			Kind     string
			Pages    int64
			Resident int64 `json:"residentPages"`
			Why      string
		}
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Type != "residency" || len(r.Files) != 19 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, f := range r.Files {
		if f.Resident > f.Pages || f.Resident < -1 {
			t.Errorf("%+v", f)
		}
	}
	if out, errs, status := call(t, "log", "cache", "--files", dir); status != 0 ||
		!strings.Contains(out, "timeindex") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
}

var outside = regexp.MustCompile(`(?i)(src|href)="?(https?:)?//|url\(|@import|<script|<link`)

// TestLogReportCommand reports on intact and corrupt directories. The page must be complete and load nothing.
func TestLogReportCommand(t *testing.T) {
	page := filepath.Join(t.TempDir(), "report.html")
	_, errs, status := call(t, "log", "report", "--zone", "UTC", "-o", page,
		golden.Load(t, "03-out-of-order").TreePath(t, golden.Dir0),
		golden.Load(t, "11-legacy-v0").TreePath(t, golden.Dir0),
		golden.Load(t, "01-empty").TreePath(t, golden.Dir0),
		golden.Load(t, "10-crash-flip-middle-segment").TreePath(t, golden.Before))
	if status != 0 {
		t.Fatalf("status %d\n%s", status, errs)
	}
	data, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	text := string(data)
	if at := outside.FindString(text); at != "" {
		t.Errorf("the page asks for something: %q", at)
	}
	for _, want := range []string{"wrong-checksum", "03-out-of-order-0", "out of order", "prefers-color-scheme",
		"</html>"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is not in the page", want)
		}
	}
	if got, want := strings.Contains(text, "resident"), runtime.GOOS == "linux"; got != want {
		t.Errorf("the page has figures of the page cache: got %v, want %v", got, want)
	}
	if strings.Contains(text, "NaN") || strings.Contains(text, "ZgotmplZ") {
		t.Error("the page has a number or text that came out wrong")
	}
	if n := strings.Count(text, "<svg"); n != 14 || strings.Count(text, "</svg>") != n {
		t.Errorf("%d pictures", n)
	}
}

// TestLogReportToPipe writes the page to standard output and to a named pipe, which must not be replaced.
func TestLogReportToPipe(t *testing.T) {
	dir := golden.Load(t, "01-empty").TreePath(t, golden.Dir0)
	out, errs, status := call(t, "log", "report", "-o", "-", dir)
	if status != 0 || !strings.Contains(out, "</html>") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	read := make(chan string, 1)
	go func() {
		data, err := os.ReadFile(pipe)
		read <- fmt.Sprint(string(data), err)
	}()
	if _, errs, status := call(t, "log", "report", "-o", pipe, dir); status != 0 {
		t.Fatalf("status %d\n%s", status, errs)
	}
	if text := <-read; !strings.Contains(text, "</html>") {
		t.Errorf("read %q", text)
	}
	if info, err := os.Stat(pipe); err != nil || info.Mode()&os.ModeNamedPipe == 0 {
		t.Errorf("the pipe is %v, %v", info, err)
	}
}

// TestLogUnreadable makes one log unreadable. Each command must process the other partitions and exit with status 2.
func TestLogUnreadable(t *testing.T) {
	dir := golden.Load(t, "13-data").CopyDir(t, golden.Data)
	if _, err := os.Stat(filepath.Join(dir, "t-a-1")); err != nil {
		t.Fatal(err)
	}
	log := filepath.Join(dir, "t-a-1", "00000000000000000000.log")
	if err := errors.Join(os.Remove(log), os.Symlink(log, log)); err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{
		"ls", "ls --json", "find --time 2026-09-24", "cat --limit 1", "verify --json", "stats", "txns", "cache --json",
		"export -o " + t.TempDir(),
	} {
		out, errs, status := call(t, append([]string{"log"}, append(strings.Fields(command), dir)...)...)
		if status != 2 || !strings.Contains(errs, "t-a-1") {
			t.Errorf("%s: status %d\n%s", command, status, errs)
		}
		if !strings.Contains(out, "t-b") && !strings.Contains(out, `"partitions":8`) {
			t.Errorf("%s: the others are missing:\n%s", command, out)
		}
		if strings.Contains(out, "replication-offset-checkpoint") {
			t.Errorf("%s: the log that cannot be read is judged:\n%s", command, out)
		}
		for line := range strings.Lines(out) {
			if strings.Contains(command, "json") && !json.Valid([]byte(line)) {
				t.Errorf("%s: %s", command, line)
			}
		}
	}
}
