//go:build dist && linux

package dist

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
)

const (
	unitFile   = "/usr/lib/systemd/system/tidemark.service"
	configFile = "/etc/tidemark/server.properties"
	dataDir    = "/var/lib/tidemark"
)

func extractDeb(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	check(t, os.Chmod(root, 0o755))
	run(t, "dpkg-deb", "--extract", artefact(t, hostPackage+".deb"), root)
	return root
}

// The chroot has no C library, shell, /proc, /dev, /tmp or time zones.
func TestDebAloneInABareChroot(t *testing.T) {
	t.Parallel()
	root, addr := extractDeb(t), freeAddress(t)
	run(t, "install", "-d", "-m", "0750", "-o", "999", "-g", "999", root+dataDir)
	check(t, os.Chown(root+configFile, 0, 999))
	freePorts := strings.NewReplacer("127.0.0.1:9092", addr, "127.0.0.1:9464", freeAddress(t))
	write(t, root+configFile, freePorts.Replace(read(t, root+configFile)), 0o640)

	launch := []string{"env", "-i", "PATH=/usr/lib/tidemark/bin:/usr/sbin:/usr/bin", "chroot", "--userspec=+999:+999",
		"--groups=", root}
	execStart := regexp.MustCompile(`(?m)^ExecStart=(.*)`).FindStringSubmatch(read(t, root+unitFile))[1]
	for round := range 2 {
		b := broker{proc.Start(t, "service", "env", slices.Concat(launch[1:], strings.Fields(execStart))...), addr, launch}
		b.WaitListening(t, addr)
		b.round(t, round)
		contains(t, b.tool(t, "", "/usr/bin/kafka-topics.sh --list"), "orders")
		b.stop(t)
		if strings.Contains(b.Log(), "level=WARN") || strings.Contains(b.Log(), "level=ERROR") {
			t.Errorf("the packaged configuration causes warnings:\n%s", b.Log())
		}
	}
	equal(t, "owner of the data", run(t, "stat", "-c", "%u", root+dataDir+"/orders-0"), "999")
	find := []string{"tidemark", "log", "find", "--time", "2020-01-01 05:30", "--zone", "Asia/Kolkata", dataDir}
	contains(t, run(t, slices.Concat(launch, find)...), "+05:30", "orders-0")
}

func TestUnit(t *testing.T) {
	t.Parallel()
	root := extractDeb(t)
	contains(t, read(t, root+unitFile), "\nLimitNOFILE=1048576\n", "\nUser=tidemark\n")
	write(t, root+"/usr/lib/systemd/system/sysinit.target", "[Unit]\n", 0o644)
	out, err := place{}.command("systemd-analyze", "verify", "--man=no", "--root="+root, root+unitFile).CombinedOutput()
	if err != nil || len(out) > 0 {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
	// The threshold is an exposure of 2.0 out of 10.
	run(t, "systemd-analyze", "security", "--offline=true", "--threshold=20", root+unitFile)
}
