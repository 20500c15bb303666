//go:build dist && linux

package guest

import (
	"strings"
	"testing"

	"tidemark/test/harness/repo"
)

const (
	deb        = "dist/tidemark-amd64.deb"
	configFile = "/etc/tidemark/server.properties"
	local      = "127.0.0.1:9092"
	ready      = "curl --fail --silent http://127.0.0.1:9464/ready"
	journal    = "journalctl --quiet --output cat -u tidemark -t tidemark "
)

// service is a guest on which the deb gets installed.
type service struct{ *machine }

func TestSystemd(t *testing.T) {
	s := service{boot(t, deb)}
	step(t, "install", s.install)
	step(t, "crash", s.crash)
	step(t, "dedicated_disk", s.dedicatedDisk)
	step(t, "late_DNS", s.lateDNS)
	step(t, "remote_connections", s.remoteConnections)
	step(t, "backup_timer", s.backupTimer)
	step(t, "reboot", s.cleanReboot)
	step(t, "hard_reset", s.hardReset)
	step(t, "uninstall", s.uninstall)
}

func (s service) property(t *testing.T, name string) string {
	return s.run(t, "systemctl show tidemark --value --property "+name)
}

// configure replaces settings in the config file, and restarts the service.
func (s service) configure(t *testing.T, settings string) {
	for setting := range strings.FieldsSeq(settings) {
		key, _, _ := strings.Cut(setting, "=")
		s.run(t, "sed -i '/^"+key+"=/d' "+configFile+"; echo "+setting+" >>"+configFile)
	}
	s.run(t, "systemctl restart tidemark")
}

func (s service) install(t *testing.T) {
	s.run(t, example(t, "install.md", "apt install"))
	contains(t, s.run(t, example(t, "install.md", "curl")), "ready", "Created topic orders.")
	equal(t, "state of the unit", s.property(t, "UnitFileState"), "enabled")
	process := "/proc/" + s.property(t, "MainPID")
	equal(t, "user", s.run(t, "stat -c %U "+process), "tidemark")
	contains(t, s.run(t, "cat "+process+"/{status,limits}"), "CapBnd:\t0000000000000000", "Seccomp:\t2", " 1048576 ")
	contains(t, s.run(t, journal), "tidemark is ready")
	equal(t, "warnings", s.run(t, journal+"-p warning"), "")
}

func (s service) crash(t *testing.T) {
	l := s.startLoad(t, local, "orders", singleNodeRate)
	s.run(t, "systemctl kill --signal KILL tidemark")
	s.await(t, ready)
	l.finish(t)
	equal(t, "restarts", s.property(t, "NRestarts"), "1")
}

func (s service) dedicatedDisk(t *testing.T) {
	s.run(t, `mkfs.ext4 -q /dev/vda
		echo /dev/vda /srv/tidemark ext4 defaults 0 2 >>/etc/fstab
		mount --mkdir /srv/tidemark`)
	s.run(t, example(t, "install.md", "install -d"))
	s.configure(t, "log.dirs=/srv/tidemark")
	s.await(t, journal+"| grep 'read-only file system'")
	contains(t, s.run(t, journal+"-p err"), "read-only file system", "ReadWritePaths")

	s.feed(t, "systemctl edit --stdin tidemark", example(t, "install.md", "[Unit]")+example(t, "install.md", "[Service]"))
	s.await(t, ready)
	s.startLoad(t, local, "orders", singleNodeRate).finish(t)
	contains(t, s.run(t, "ls /srv/tidemark"), "lost+found", "orders-0")
}

// By default, systemd gives up after five starts.
func (s service) lateDNS(t *testing.T) {
	s.run(t, "systemctl stop dnsmasq")
	s.configure(t, "listeners=PLAINTEXT://broker.example.org:9092")
	s.await(t, "test $("+journal+"-p err | grep -c 'lookup broker.example.org') -gt 6")
	s.run(t, "echo host-record=broker.example.org,10.0.2.15 >/etc/dnsmasq.d/broker.conf; systemctl start dnsmasq")
	s.await(t, ready)
}

func (s service) remoteConnections(t *testing.T) {
	s.configure(t, example(t, "install.md", "advertised.listeners")+"misspelled.key=1")
	s.await(t, ready)
	contains(t, s.run(t, "kcat -L -b 10.0.2.15"), "broker.example.org:9092")
	contains(t, s.run(t, journal+"-p warning..warning"), "misspelled.key")
}

func (s service) backupTimer(t *testing.T) {
	fromGuide := func(text string) string {
		return strings.ReplaceAll(example(t, "backup.md", text), "/var/lib/tidemark", "/srv/tidemark")
	}
	s.feed(t, "cat >/etc/tidemark/backup.properties", "bootstrap.servers="+local)
	contains(t, s.run(t, "cd /\n"+fromGuide("backup verify")), "added restore point")
	for _, unit := range []string{"tidemark-backup.service", "tidemark-backup.timer"} {
		s.feed(t, "cat >/etc/systemd/system/"+unit, fromGuide(unit))
	}
	s.run(t, "systemctl enable --now tidemark-backup.timer; date --set '1 hour'")
	s.awaitBackup(t)
}

// awaitBackup expects that the timer has started a successful backup since the boot.
func (s service) awaitBackup(t *testing.T) {
	const log = "journalctl --boot -u tidemark-backup.service"
	s.await(t, log+" | grep -E 'Finished|Failed'")
	contains(t, s.run(t, log), "added restore point", "Finished")
}

// The topic does not sync its writes, so only the shutdown saves them. A missed backup starts together with the broker.
func (s service) cleanReboot(t *testing.T) {
	s.run(t, "touch --date yesterday /var/lib/systemd/timers/stamp-tidemark-backup.timer")
	l := s.startLoad(t, local, "orders", singleNodeRate)
	s.reboot(t)
	s.await(t, ready)
	l.verify(t)
	contains(t, s.run(t, "journalctl --boot -1 -u tidemark --lines 4"), "Deactivated successfully")
	s.awaitBackup(t)
}

func (s service) hardReset(t *testing.T) {
	s.run(t, "kafka-topics --create --topic synced --partitions 3 --config flush.messages=1 --bootstrap-server "+local)
	synced, unsynced := s.startLoad(t, local, "synced", singleNodeRate), s.startLoad(t, local, "orders", singleNodeRate)
	synced.awaitProgress(t)
	s.reset(t)
	s.await(t, ready)
	synced.verify(t)
	unsynced.countLost(t) // it may lose its newest records, but must stay readable and writable
	s.startLoad(t, local, "orders", singleNodeRate).finish(t)
	s.run(t, "tidemark log verify --fail-on warning /srv/tidemark")
}

func (s service) uninstall(t *testing.T) {
	s.run(t, "apt remove --yes tidemark; test -f "+configFile)
	equal(t, "state of the service", s.property(t, "ActiveState"), "inactive")
	s.run(t, "apt purge --yes tidemark; test ! -e "+configFile)
	equal(t, "owner of the data", s.run(t, "stat -c %U /var/lib/tidemark/orders-0"), "tidemark")
}

// previousDeb builds the package of 0.7.0, with the binary, the unit and the scripts of that release.
func previousDeb(t *testing.T) string {
	dir := t.TempDir()
	run(t, "git", "clone", "--quiet", "--shared", "--no-checkout", repo.Path("."), dir)
	run(t, "git", "-C", dir, "checkout", "--quiet", "b08b83fb")
	run(t, "env", "-C", dir, repo.Path("bin/dist"), "-host", "-only", "deb", "-version", "0.7.0")
	return dir + "/" + deb
}

func TestUpgrade(t *testing.T) {
	previous, s := previousDeb(t), service{boot(t, deb)}
	s.copy(t, previous, "old/tidemark-amd64.deb")
	running := func() string { return s.run(t, "/proc/"+s.property(t, "MainPID")+"/exe --version") }

	s.run(t, "systemctl mask tidemark; apt install ./old/tidemark-amd64.deb")
	equal(t, "state of the masked service", s.property(t, "ActiveState"), "inactive")
	s.run(t, "systemctl unmask tidemark; systemctl enable tidemark")
	s.configure(t, "num.partitions=3")
	s.await(t, ready)
	old := running()
	contains(t, old, "v0.7.0 ")
	l := s.startLoad(t, local, "orders", singleNodeRate)

	s.run(t, "cd dist\n"+example(t, "upgrade.md", "dpkg --extract")+example(t, "upgrade.md", "apt install"))
	equal(t, "version after the upgrade", running(), s.run(t, "/tmp/new/usr/bin/tidemark --version"))
	equal(t, "start limit of the loaded unit", s.property(t, "StartLimitIntervalUSec"), "0")
	s.run(t, "grep -x num.partitions=3 "+configFile)
	l.awaitProgress(t)

	equal(t, "files that prevent a rollback", s.run(t, example(t, "upgrade.md", "systemctl stop")), "")
	s.run(t, example(t, "upgrade.md", "dpkg --install"))
	s.await(t, ready)
	equal(t, "version after the rollback", running(), old)
	l.finish(t)
}
