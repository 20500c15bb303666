//go:build oracle

// Package page tests the page "Time" in Chromium, which must be on the PATH. The cases are in browser.js.
package page

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/observe/htmlreport"
	"tidemark/internal/offline/target"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
)

var screenshots = flag.String("screenshots", "", "directory that gets pictures of the views")

const token = "token-of-the-test"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type node struct {
	*broker.Broker
	admin string // HOST:PORT
}

func start(t *testing.T, o broker.Options) node {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	o.Properties["listeners"], o.Properties["tidemark.admin.listener"] = "PLAINTEXT://127.0.0.1:0", "127.0.0.1:0"
	b, err := broker.Start(t.Context(), o)
	must(t, err)
	t.Cleanup(func() { must(t, errors.Join(b.Stop(context.Background()), log.Close())) })
	text, err := os.ReadFile(log.Name())
	must(t, err)
	_, rest, _ := strings.Cut(string(text), `"admin port is open" address=`)
	return node{b, strings.Fields(rest)[0]}
}

func TestInChromium(t *testing.T) {
	modules, dir, scratch := installDriver(t), t.TempDir(), t.TempDir()
	live := start(t, broker.Options{Properties: map[string]string{"log.dirs": dir,
		"offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
		"transaction.max.timeout.ms": "7200000"}})
	producer := fill(t, live.Addresses()[0])
	browse(t, modules, "running", "http://"+live.admin, producer)
	must(t, live.Stop(t.Context()))

	tokenFile := filepath.Join(scratch, "token")
	must(t, os.WriteFile(tokenFile, []byte(token), 0o600))
	dead := start(t, broker.Options{ReadOnly: []string{dir},
		Properties: map[string]string{"tidemark.admin.token.file": tokenFile}})
	waitForGroups(t, "http://:"+token+"@"+dead.admin+"/?topic=orders")
	browse(t, modules, "stopped", "http://"+dead.admin, token, report(t, dir))
}

func installDriver(t *testing.T) string {
	dir := t.TempDir()
	for _, name := range []string{"package.json", "package-lock.json"} {
		data, err := os.ReadFile(name)
		must(t, errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o644)))
	}
	for tries := 1; ; tries++ { // a registry may fail for a moment
		install := exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline")
		install.Dir = dir
		if out, err := install.CombinedOutput(); err == nil {
			return filepath.Join(dir, "node_modules")
		} else if tries == 3 {
			t.Fatalf("npm ci: %v\n%s", err, out)
		}
	}
}

func browse(t *testing.T, modules string, args ...string) {
	chromium, err := exec.LookPath("chromium")
	must(t, err)
	cmd := exec.CommandContext(t.Context(), "node", append([]string{"browser.js"}, args...)...)
	cmd.Env = append(os.Environ(), "NODE_PATH="+modules, "CHROMIUM="+chromium, "SCREENSHOTS="+*screenshots)
	out, err := cmd.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Error(err)
	}
}

func waitForGroups(t *testing.T, address string) {
	eventually.NoError(t, func() error {
		response, err := http.Get(address)
		must(t, err)
		page, err := io.ReadAll(response.Body)
		must(t, errors.Join(err, response.Body.Close()))
		if text := string(page); strings.Contains(text, "billing") && !strings.Contains(text, "Groups may be missing") {
			return nil
		}
		return fmt.Errorf("the groups do not appear:\n%s", page)
	})
}

func report(t *testing.T, dirs ...string) string {
	targets, err := target.Resolve(vfs.OS(), dirs)
	must(t, err)
	settings, err := target.NewSettings(vfs.OS(), nil, nil)
	must(t, err)
	file, err := os.Create(filepath.Join(t.TempDir(), "report.html"))
	must(t, err)
	o := htmlreport.Options{Settings: settings, Now: time.Now(), Zone: time.UTC, Title: dirs[0], MaxPartitions: 50}
	must(t, errors.Join(htmlreport.Write(t.Context(), vfs.OS(), targets, o, file), file.Close()))
	return "file://" + file.Name()
}
