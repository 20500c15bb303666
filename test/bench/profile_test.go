//go:build linux && (oracle || long)

package bench

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"tidemark/test/harness/must"
)

var profileFlag = flag.String("profile", "", "absolute `directory` for perf's profile of Tidemark in each workload")

// profile records Tidemark's CPU profile, including the kernel, until stop is called. Each round overwrites the last
// one's file.
func (h *headline) profile(r *rig) (stop func()) {
	if *profileFlag == "" || h.measuring == "" || r.name != h.tidemark().name {
		return func() {}
	}
	return recordProfile(h.b, r.process.PID(), h.measuring)
}

func recordProfile(b *testing.B, pid int, name string) (stop func()) {
	file := filepath.Join(*profileFlag, name+".perf")
	// A broker that is starting must not get ahead while perf attaches.
	must.Succeed(b, unix.Kill(pid, unix.SIGSTOP))
	defer func() { must.Succeed(b, unix.Kill(pid, unix.SIGCONT)) }()
	// perf records while its command runs, so the command's output marks the start, and closing its input ends it.
	cmd := exec.Command("perf", "record", "-g", "-F", "999", "-o", file, "-p", strconv.Itoa(pid),
		"--", "sh", "-c", "echo; cat")
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	must.Succeed(b, errors.Join(errIn, errOut, os.MkdirAll(*profileFlag, 0o755), cmd.Start()))
	if _, err := out.Read(make([]byte, 1)); err != nil {
		b.Fatalf("perf did not start recording: %v", errors.Join(err, cmd.Wait()))
	}
	return func() { must.Succeed(b, errors.Join(in.Close(), cmd.Wait())) }
}
