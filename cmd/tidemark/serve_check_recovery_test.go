package main

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

func TestServeCheckPrintsTheRecoveryPlan(t *testing.T) {
	dir := t.TempDir()
	b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	must.Succeed(t, b.CreateTopic(t.Context(), "orders", 1, nil))
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr())))
	must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())
	client.Close()
	check := func(flags string) string {
		out, status := callJoined(t, strings.Fields(
			"serve --check --listen 127.0.0.1:0 --set tidemark.admin.listener= --data "+dir+" "+flags)...)
		if status != 0 {
			t.Fatalf("status %d:\n%s", status, out)
		}
		return out
	}
	if out := check(""); strings.Contains(out, "recovery:") {
		t.Errorf("a plan for a running node:\n%s", out)
	}
	must.Succeed(t, b.Close())
	if out := check(""); strings.Contains(out, "recovery:") {
		t.Errorf("a plan after a clean shutdown:\n%s", out)
	}

	must.Succeed(t, os.Remove(dir+"/.kafka_cleanshutdown"))
	segment := dir + "/orders-0/00000000000000000000.log"
	must.Succeed(t, os.WriteFile(segment, append(must.Value(os.ReadFile(segment)), "half a batch"...), 0o644))
	files := func() map[string]string {
		all := map[string]string{}
		for _, name := range must.Value(filepath.Glob(dir + "/orders-0/*")) {
			all[name] = string(must.Value(os.ReadFile(name)))
		}
		return all
	}
	before := files()
	const step = "move the last 12 B of 00000000000000000000.log, which hold no valid batch, to a cut-* file"
	for flags, wants := range map[string][]string{
		"": {"recovery: the last shutdown was not clean, so startup would check 81 B in 1 log\n",
			"orders-0, startup would\n  - " + step + "\n  - continue the log at offset 1\n",
			"OK: the node can start; WARNING: see the recovery plan for 1 log\n"},
		"--log-format json": {`"steps":["` + step + `","continue the log at offset 1"]`},
	} {
		out := check(flags)
		for _, want := range wants {
			if !strings.Contains(out, want) {
				t.Errorf("want %q in:\n%s", want, out)
			}
		}
	}
	if !maps.Equal(files(), before) {
		t.Error("the check has changed the log")
	}

	index := dir + "/orders-0/00000000000000000000.index"
	must.Succeed(t, os.Remove(index))
	must.Succeed(t, os.Mkdir(index, 0o755)) // permissions would not stop root
	out, status := callJoined(t,
		strings.Fields("serve --check --listen 127.0.0.1:0 --set tidemark.admin.listener= --data "+dir)...)
	if status != 1 || !strings.Contains(out, "take the log directory offline") || !strings.Contains(out, index) {
		t.Errorf("an index that cannot be written: status %d:\n%s", status, out)
	}
}
