//go:build oracle

package setups

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/certs"
	"tidemark/test/oracle"
	"tidemark/test/proc"
)

// block matches a fenced block, and the block with its output if one follows.
var block = regexp.MustCompile("(?ms)^```(sh|log)\n(.*?)\n```\n(?:\n```text\n(.*?)```\n)?")

// TestPage runs every command of doc/guides/secure.md. Only the addresses change, to a free port on loopback.
func TestPage(t *testing.T) {
	port := fmt.Sprint(":", proc.FreePorts(t, 1)[0])
	page := strings.NewReplacer("//:9092", "//127.0.0.1"+port, ":9092", port, "broker.example.org", "localhost").
		Replace(read(t, "../../../doc/guides/secure.md"))
	if rest := block.ReplaceAllString(page, ""); strings.Contains(rest, "```") || strings.Contains(rest, "\n    ") {
		t.Fatalf("the page has a block that this test would not run:\n%s", rest)
	}
	dir, bin := t.TempDir(), t.TempDir()
	check(t, os.Symlink(proc.Tidemark(t), filepath.Join(bin, "tidemark")))
	r := &reader{t: t, prelude: fmt.Sprintf("set -euo pipefail; umask 022; cd %q; PATH=%q:$PATH\n", dir, bin)}
	for _, m := range block.FindAllStringSubmatch(page, -1) {
		switch kind, text, output := m[1], m[2], m[3]; {
		case kind == "log":
			mustLog(t, r.broker, text)
		case strings.HasPrefix(text, "tidemark serve"):
			r.stop()
			r.broker = proc.Start(t, "tidemark", "bash", "-c", r.prelude+"exec "+text+" --set tidemark.admin.listener=")
			mustLog(t, r.broker, ready)
			if started, _, _ := strings.Cut(r.broker.Log(), ready); strings.Contains(started, "level=WARN") {
				t.Errorf("%s warns:\n%s", text, started)
			}
		default:
			r.run(text, output)
		}
	}
	alice := strings.Replace(read(t, dir+"/alice.properties"), "ca.pem", dir+"/ca.pem", 1)
	java := oracle.Get(t, oracle.Version).Tool(t, "kafka-get-offsets", "--bootstrap-server", "localhost"+port,
		"--command-config", certs.File(t, []byte(alice)), "--topic", "orders")
	if java.Stdout != "orders:0:1\n" {
		t.Errorf("Kafka's tool with the page's client file: %+v", java)
	}
	r.stop()
}

// reader holds the state of the page's two terminals.
type reader struct {
	t       *testing.T
	prelude string // restores the state of the shell
	broker  *proc.Process
}

func (r *reader) run(commands, output string) {
	r.t.Helper()
	got := proc.Run(r.t, "", "bash", "-c", r.prelude+commands)
	if fails := strings.HasPrefix(output, "Error"); fails != (got.Exit != 0) || !strings.HasSuffix(got.Stdout, output) {
		r.t.Fatalf("%s\nwant %q, got %+v", commands, output, got)
	}
	r.prelude += regexp.MustCompile(`(?m)^umask .*\n`).FindString(commands)
}

func (r *reader) stop() {
	r.t.Helper()
	if r.broker != nil && r.broker.Stop(r.t) != 0 {
		r.t.Fatalf("the broker did not stop cleanly:\n%s", r.broker.Log())
	}
}
