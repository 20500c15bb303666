//go:build dist && linux

package dist

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// system is the path of a scratch root with copies of this machine's package managers and user tools. Its systemctl
// only records how it was called.
type system string

const programs = "sh rm ln mkdir install readlink grep stat tar diff getent useradd groupadd " +
	"dpkg dpkg-deb dpkg-split ldconfig start-stop-daemon rpm"

const dpkgStatus = `Package: passwd
Status: install ok installed
Version: 1
Architecture: all
Maintainer: none
Description: stands for the copies of useradd and groupadd
`

var libraryPath = regexp.MustCompile(`/\S+`)

func newSystem(t *testing.T) system {
	t.Helper()
	s := system(t.TempDir())
	for name := range strings.FieldsSeq(programs) {
		path, err := exec.LookPath(name)
		check(t, err)
		write(t, s.path("/bin/"+name), read(t, path), 0o755)
		libraries, _ := exec.Command("ldd", path).Output() // fails for a static program
		for _, library := range libraryPath.FindAllString(string(libraries), -1) {
			if !exists(s.path(library)) {
				write(t, s.path(library), read(t, library), 0o755)
			}
		}
	}
	for _, dir := range []string{"/tmp", "/var/tmp", "/run/systemd/system", "/var/lib/dpkg/updates", "/usr/lib"} {
		check(t, os.MkdirAll(s.path(dir), 0o755))
	}
	for name, text := range map[string]string{
		"/etc/passwd": "root:x:0:0::/:/bin/sh\n", "/etc/group": "root:x:0:\n", "/dev/null": "", "/calls": "",
		"/var/lib/dpkg/status": dpkgStatus, "/var/lib/dpkg/info/passwd.list": "",
		"/usr/lib/rpm/rpmrc": read(t, "/usr/lib/rpm/rpmrc"), "/usr/lib/rpm/macros": read(t, "/usr/lib/rpm/macros"),
	} {
		write(t, s.path(name), text, 0o644)
	}
	write(t, s.path("/bin/systemctl"), "#!/bin/sh\necho \"$*\" >>/calls\n", 0o755)
	return s
}

func (s system) path(name string) string { return string(s) + name }

func (s system) run(t *testing.T, line string) string {
	t.Helper()
	return run(t, "env", "-i", "HOME=/", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "chroot", string(s), "sh", "-c", line)
}

// expect runs a command line and checks the verbs with which it called systemctl.
func (s system) expect(t *testing.T, line, verbs string) string {
	t.Helper()
	write(t, s.path("/calls"), "", 0o644)
	out := s.run(t, line)
	calls := strings.Fields(strings.ReplaceAll(read(t, s.path("/calls")), " tidemark.service", ""))
	equal(t, "calls of systemctl during "+line, strings.Join(calls, " "), verbs)
	return out
}
