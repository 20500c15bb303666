//go:build oracle

package cluster_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"tidemark/test/harness/must"
)

// loopDisk is an ext4 file system in a temporary file. While it is frozen, every write blocks. It needs Linux and root.
type loopDisk struct {
	dir      string
	commands io.Writer
	results  *bufio.Scanner
}

// loopDiskScript mounts an image, and passes each line of its input to fsfreeze. Not even SIGKILL ends a process that
// waits for a frozen disk, so the script releases the disk when its input closes, however the test has ended.
const loopDiskScript = `
trap '' HUP INT TERM PIPE
truncate -s 4G "$1.img" && mkfs.ext4 -q "$1.img" >&2 && mkdir "$1" && mount -o loop "$1.img" "$1" || exit
echo done
while read -r option && mountpoint -q "$1" && fsfreeze "$option" "$1"; do echo done; done
fsfreeze --unfreeze "$1" 2>/dev/null
umount --lazy "$1"`

func canFreezeDisks() bool {
	_, err := os.Stat("/dev/loop-control")
	return err == nil && os.Geteuid() == 0
}

func newLoopDisk(t testing.TB) *loopDisk {
	dir := filepath.Join(t.TempDir(), "disk")
	script := exec.Command("sh", "-c", loopDiskScript, "sh", dir)
	script.Stderr, script.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setsid: true}
	commands, err := script.StdinPipe()
	must.Succeed(t, err)
	results, err := script.StdoutPipe()
	must.Succeed(t, err)
	must.Succeed(t, script.Start())
	t.Cleanup(func() {
		must.Succeed(t, commands.Close())
		must.Succeed(t, script.Wait())
	})
	d := &loopDisk{dir, commands, bufio.NewScanner(results)}
	if !d.results.Scan() {
		t.Fatalf("cannot mount %s", dir)
	}
	return d
}

// fsfreeze runs the command of that name. Any goroutine may call it.
func (d *loopDisk) fsfreeze(t testing.TB, option string) {
	if _, err := io.WriteString(d.commands, option+"\n"); err != nil || !d.results.Scan() {
		t.Errorf("fsfreeze %s %s failed", option, d.dir)
	}
}
