//go:build long

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/proc"
	"tidemark/vfs"
)

// installedBroker is started as a daemon from a copy of the binary that only this test knows.
type installedBroker struct{ dir, filter string }

func privateBinary(t *testing.T) string {
	data, err := os.ReadFile(proc.Tidemark(t))
	if err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(t.TempDir(), "tidemark")
	syscall.ForkLock.RLock() // a child that inherited the open file would make it "busy"
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(binary, data, 0o755); err != nil {
		t.Fatal(err)
	}
	return binary
}

// startDaemon derives the node id from a port that the test has reserved, so the filter matches no other broker.
func startDaemon(t *testing.T, binary string) installedBroker {
	home, port := t.TempDir(), proc.FreePorts(t, 1)[0]
	b := installedBroker{dir: home + "/data", filter: fmt.Sprint("--node-id=", 1_900_000_000+port)}
	mustWrite(t, home+"/config", fmt.Appendf(nil, "log.dirs=%s\nlisteners=PLAINTEXT://127.0.0.1:%d\n"+
		"tidemark.admin.listener=\n", b.dir, port))
	t.Setenv("LOG_DIR", home+"/logs")
	t.Cleanup(func() {
		if pid := b.pid(); pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			awaitTrue(t, func() bool { return b.pid() == 0 })
		}
	})
	id := "node.id" + strings.TrimPrefix(b.filter, "--node-id")
	if r := proc.Run(t, "", binary, "kafka-server-start", "-daemon", home+"/config", "--override", id); r.Exit != 0 {
		t.Fatalf("start: %+v", r)
	}
	awaitTrue(t, func() bool {
		out, _ := os.ReadFile(home + "/logs/kafkaServer.out")
		return strings.Contains(string(out), "tidemark is ready")
	})
	return b
}

func (b installedBroker) pid() int {
	if holder, _ := vfs.Locked(vfs.OS(), b.dir+"/.lock"); holder != nil {
		return holder.PID
	}
	return 0
}

func awaitTrue(t *testing.T, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(proc.Patience); !condition(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out")
		}
	}
}

func TestServerStopSignalsOnlyTheNamedBrokerOfItsBinary(t *testing.T) {
	t.Setenv("SIGNAL", "")
	binary, other := privateBinary(t), privateBinary(t)
	first, second := startDaemon(t, binary), startDaemon(t, binary)
	stop := func(binary, filter string, status int, want string) {
		t.Helper()
		r := proc.Run(t, "", binary, "kafka-server-stop", filter)
		if r.Exit != status || !strings.Contains(r.Stdout+r.Stderr, want) {
			t.Errorf("%s: %+v", filter, r)
		}
	}
	stoppedCleanly := func(b installedBroker) bool {
		awaitTrue(t, func() bool { return b.pid() == 0 })
		_, err := os.Stat(b.dir + "/.kafka_cleanshutdown")
		return err == nil
	}
	stop(other, second.filter, 1, "No kafka server to stop")
	if stop(binary, first.filter, 0, ""); !stoppedCleanly(first) {
		t.Error("SIGTERM left no clean marker")
	}
	stop(binary, first.filter, 0, "none was stopped")
	t.Setenv("SIGNAL", "kill")
	if stop(binary, second.filter, 0, ""); stoppedCleanly(second) {
		t.Error("the second broker got SIGTERM")
	}
	stop(binary, second.filter, 1, "No kafka server to stop")
}
