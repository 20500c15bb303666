//go:build dist && linux

package guest

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
)

var keep = flag.String("guest-keep", "",
	"leave the guest running with its files in this absolute `directory`, or use the guest that already runs there")

// machine is a running guest. Its only connection to the outside is SSH from the host's loopback interface.
type machine struct{ dir string }

// baseImage returns the directory of the cached image, which is built again when its script changes.
func baseImage(t *testing.T) string {
	const script = "testdata/build-image.sh"
	dir := fmt.Sprintf("%s/tidemark-guest/%.6x", must.Value(os.UserCacheDir()), sha256.Sum256([]byte(read(t, script))))
	if _, err := os.Stat(dir + "/disk"); err != nil {
		t.Log("building the image in", dir)
		if out, err := exec.Command(script, dir).CombinedOutput(); err != nil {
			t.Fatalf("%s needs root, micromamba and .ci/install: %v\n%s", script, err, proc.Tail(string(out), 40))
		}
	}
	return dir
}

// boot starts a new guest with an empty disk at /dev/vda, and copies files of the checkout to its home directory.
func boot(t *testing.T, files ...string) *machine {
	m := &machine{*keep}
	if m.dir == "" {
		m.dir = t.TempDir()
	}
	if _, err := os.Stat(m.dir + "/pid"); err != nil {
		m.start(t)
	}
	m.await(t, "true")
	t.Cleanup(func() {
		if t.Failed() {
			journal, err := m.try("journalctl --lines 100 --no-hostname")
			t.Logf("the guest's journal (error: %v):\n%s", err, journal)
		}
	})
	m.copy(t, "testdata/producer.py", "producer.py")
	for _, file := range files {
		m.copy(t, repo.Path(file), file)
	}
	return m
}

const sshConfig = `Host guest
HostName 127.0.0.1
Port %d
User root
IdentityFile "%s/key"
IdentitiesOnly yes
BatchMode yes
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
LogLevel error
KexAlgorithms curve25519-sha256
ConnectTimeout 20
ServerAliveInterval 10
ServerAliveCountMax 90
ControlMaster auto
ControlPath "%s/ssh"
ControlPersist 1h
`

// NVMe needs no module, and so no initrd. Most other options save time: with norandmaps, QEMU reuses translated code.
const kernelOptions = "root=/dev/nvme0n1 rootwait rw console=ttyS0 loglevel=3 net.ifnames=0 mitigations=off " +
	"norandmaps cryptomgr.notests init_on_alloc=0 nowatchdog audit=0 lsm=apparmor"

func (m *machine) start(t *testing.T) {
	const qemu = "qemu-system-x86_64"
	image, port := baseImage(t), proc.FreePorts(t, 1)[0]
	must.Succeed(t, os.MkdirAll(m.dir, 0o700),
		os.WriteFile(m.dir+"/ssh_config", fmt.Appendf(nil, sshConfig, port, image, m.dir), 0o600))
	run(t, "qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", image+"/disk", m.dir+"/system.qcow2")
	run(t, "qemu-img", "create", "-f", "qcow2", m.dir+"/data.qcow2", "4G")
	// With -icount, the guest's clock follows its instructions, so a slow host does not cause timeouts in the guest.
	args := append(strings.Fields("-accel tcg,tb-size=1024 -icount shift=1 -cpu Westmere,+rdrand -m 3G -nodefaults "+
		"-display none -device nvme,serial=1,drive=system"),
		"-kernel", image+"/kernel", "-append", kernelOptions,
		"-drive", "if=none,id=system,cache=unsafe,file="+m.dir+"/system.qcow2",
		"-drive", "if=virtio,cache=unsafe,file="+m.dir+"/data.qcow2",
		"-nic", fmt.Sprintf("user,model=virtio-net-pci,restrict=on,ipv6=off,hostfwd=tcp:127.0.0.1:%d-:22", port),
		"-monitor", "unix:"+m.dir+"/monitor,server,nowait", "-serial", "file:"+m.dir+"/console", "-pidfile", m.dir+"/pid")
	if *keep == "" {
		proc.Start(t, "qemu", qemu, args...).WaitListening(t, fmt.Sprint("127.0.0.1:", port))
		return
	}
	must.Succeed(t, exec.Command(qemu, args...).Start())
	t.Logf("log in with: ssh -F %s/ssh_config guest\nstop the guest with: kill $(cat %[1]s/pid)", m.dir)
}

func (m *machine) ssh(args ...string) []string {
	return append([]string{"ssh", "-F", m.dir + "/ssh_config", "guest"}, args...)
}

func (m *machine) try(script string) (string, error) {
	return try(m.ssh("set -eo pipefail\n" + script)...)
}

// run runs shell commands as root, all of which must succeed.
func (m *machine) run(t *testing.T, script string) string {
	t.Helper()
	out, err := m.try(script)
	must.Succeed(t, err)
	return out
}

// await repeats shell commands until they succeed.
func (m *machine) await(t *testing.T, script string) {
	t.Helper()
	await(t, func() error {
		_, err := m.try(script)
		return err
	})
}

// feed runs a command with text on its standard input.
func (m *machine) feed(t *testing.T, command, text string) {
	t.Helper()
	m.run(t, command+" <<'END'\n"+text+"\nEND")
}

func (m *machine) copy(t *testing.T, from, to string) {
	t.Helper()
	m.run(t, "mkdir -p "+filepath.Dir(to))
	run(t, "scp", "-F", m.dir+"/ssh_config", from, "guest:"+to)
}

const bootID = "cat /proc/sys/kernel/random/boot_id"

func (m *machine) reboot(t *testing.T) {
	m.awaitBoot(t, m.run(t, bootID+"; systemd-run --quiet --on-active=1 --timer-property=AccuracySec=1 systemctl reboot"))
}

// reset presses the reset button, which discards the page cache. Writes that have reached the disk survive.
func (m *machine) reset(t *testing.T) {
	before := m.run(t, bootID)
	monitor, err := net.Dial("unix", m.dir+"/monitor")
	must.Succeed(t, err)
	defer monitor.Close()
	_, err = io.WriteString(monitor, "system_reset\n")
	must.Succeed(t, err)
	m.awaitBoot(t, before)
}

func (m *machine) awaitBoot(t *testing.T, previous string) {
	m.await(t, "test $("+bootID+") != "+previous)
}
