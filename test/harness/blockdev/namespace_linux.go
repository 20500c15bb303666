package blockdev

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"testing"
)

// isolatedEnv holds the id of the process that has entered the namespaces.
const isolatedEnv = "TIDEMARK_TEST_ISOLATED"

func isolated() bool { return os.Getenv(isolatedEnv) == strconv.Itoa(os.Getpid()) }

// RequireIsolation ends a test that does not run in the namespaces of [Isolate].
func RequireIsolation(t testing.TB) {
	t.Helper()
	if !isolated() {
		t.Fatal("call blockdev.Isolate first")
	}
}

// Isolate executes the test binary again in private mount and network namespaces, and returns there. Everything before
// the call runs twice. When the namespaces end, the kernel releases their mounts and loop devices.
func Isolate() error {
	if isolated() {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			return fmt.Errorf("enable the loopback interface: %w: %s", err, out)
		}
		return nil
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	if err := os.Setenv(isolatedEnv, strconv.Itoa(os.Getpid())); err != nil {
		return err
	}
	args := append([]string{"unshare", "--mount", "--net", "--propagation", "private"}, os.Args...)
	return syscall.Exec(unshare, args, os.Environ())
}
