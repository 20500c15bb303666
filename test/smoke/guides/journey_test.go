//go:build oracle

package guides

import (
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/release"
)

var upgradeFrom = flag.String("upgrade-from", "",
	"create the cluster of TestProductionJourney with an earlier release, given as a commit or a binary's absolute path")

const checklist = "production-checklist.md"

// journey is an operator who works on kafka1 while an application uses the cluster.
type journey struct {
	*machine
	load *load
}

func newJourney(t *testing.T) *journey {
	return &journey{machine: newDeployment(t).voters[0], load: &load{t: t}}
}

// TestProductionJourney follows the production checklist in the order of the page, including the operations guides that
// it links to. The application runs from the moment that it has its permissions.
func TestProductionJourney(t *testing.T) {
	t.Parallel()
	j := newJourney(t)
	for _, section := range strings.Split(j.page(checklist), "\n## ")[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		switch _, title, _ := strings.Cut(heading, ". "); title {
		case "Size three machines": // advice without commands
		case "Create a secure cluster":
			j.createCluster()
		case "Choose the durability and retention", "Open the admin port":
			j.onVoters(checklist, heading)
		case "Restart the nodes":
			j.rollingRestart()
		case "Set up monitoring":
			j.scrape()
		case "Configure the clients":
			j.checkClientTimeouts(text)
		case "Practice the operations":
			j.practice(text)
		case "Prepare for a disaster":
			j.backUp()
			j.restoreBackup()
		default:
			t.Fatalf("the test does not know the step %q", heading)
		}
	}
	j.checkAccessControl("kafka1:9092")
	j.load.finish(j.machine, "kafka1:9092")
	j.stopAndVerify()
}

func (j *journey) createCluster() {
	if filepath.IsAbs(*upgradeFrom) {
		j.packaged = *upgradeFrom
	} else if *upgradeFrom != "" {
		j.packaged = release.Binary(j.t, *upgradeFrom)
	}
	j.follow("cluster.md", "Create the certificates")
	j.onVoters("cluster.md", "1.")
	if *upgradeFrom != "" { // the guide of 0.7.0 sets these, because they are not its defaults
		for _, m := range j.voters {
			m.configure("default.replication.factor=3\nmin.insync.replicas=2\n")
		}
	}
	j.startCluster()
	j.follow("cluster.md", "3.", "Check the cluster", "Grant permissions")
	j.follow("migrate.md", "Choose a migration path")
	j.load.start(j.asAlice()...)
	if *upgradeFrom != "" { // the following steps may need features of this version
		j.upgrade()
	}
}

func (j *journey) scrape() {
	const curl = "curl --silent --cacert ca.pem https://127.0.0.1:9464/metrics "
	for _, m := range j.voters {
		m.await(curl+`--header "Authorization: Bearer $(cat admin.token)"`, "… tidemark_certificate_expiry_seconds …")
		m.await(curl+"--output /dev/null --write-out '%{http_code}'", "401")
	}
}

func (j *journey) checkClientTimeouts(section string) {
	const config = "socket.connection.setup.timeout.ms"
	if !strings.Contains(section, "(failover.md#client-timeouts)") || strings.Contains(section, config) ||
		!strings.Contains(j.page("failover.md"), config) {
		j.t.Errorf("the checklist must link to the client timeouts in failover.md, and not repeat them:\n%s", section)
	}
}

// practice follows each guide that the section links to.
func (j *journey) practice(section string) {
	added := j.newMachine(4)
	guides := map[string]func(){
		"upgrade.md#rolling-restart":       j.rollingRestart,
		"scaling.md#add-a-broker":          func() { j.addBroker(added) },
		"scaling.md#decommission-a-broker": func() { j.decommission(added) },
		"disk-failure.md":                  j.replaceDisk,
		"upgrade.md#upgrade-a-node":        j.upgrade,
	}
	for _, link := range regexp.MustCompile(`\]\((.*?)\)`).FindAllStringSubmatch(section, -1) {
		follow := guides[link[1]]
		if follow == nil {
			j.t.Fatalf("the test does not know the guide %s", link[1])
		}
		follow()
		j.load.awaitProgress()
		delete(guides, link[1])
	}
	for name := range guides {
		j.t.Errorf("the checklist does not link to %s", name)
	}
}

// roll does a rolling restart, with a part of any page as the step that restarts a node.
func (j *journey) roll(page, heading string) {
	for _, m := range j.voters {
		j.follow("upgrade.md", "1.")
		m.follow(page, heading)
		j.load.awaitProgress()
	}
	j.follow("upgrade.md", "1.", "3.")
}

func (j *journey) rollingRestart() { j.roll("upgrade.md", "2.") }

func (j *journey) upgrade() {
	j.packaged = proc.Tidemark(j.t)
	j.roll("upgrade.md", "Upgrade a node")
}

const describeOrders = "tidemark kafka-topics --bootstrap-server kafka1:9092 --describe --topic orders"

func (j *journey) addBroker(added *machine) {
	start := j.blocks("scaling.md", "Start the broker")
	j.do(j.blocks("cluster.md", "Create the certificates")[1].with("kafka1 kafka2 kafka3", "kafka4"))
	added.follow("cluster.md", "1.")
	added.config = maps.Clone(j.config)
	added.do(start[0])
	added.follow("cluster.md", "2.")
	j.do(start[1])
	j.follow("scaling.md", "Move partitions to it")
	j.await(describeOrders+" | grep 'Replicas: [0-9,]*4'", "…")

	j.follow("reassign-partitions.md", "Change the replication factor")
	j.await(describeOrders, "… ReplicationFactor: 2 …")
	j.follow("reassign-partitions.md", "Resume or cancel", "Choose the replicas yourself")
	j.await(describeOrders, "… Replicas: 4,1 Isr: …")
	j.await("tidemark cluster set-replication-factor 3 --topic orders --bootstrap-server kafka1:9092 --apply", "…")
}

func (j *journey) decommission(added *machine) {
	j.follow("scaling.md", "1. Move its replicas")
	added.stop()
	j.follow("scaling.md", "2. Stop and unregister")
}

// replaceDisk chooses kafka1, because an empty voter with the lowest id could create a second cluster by mistake.
func (j *journey) replaceDisk() {
	steps := j.blocks("disk-failure.md", "Replace a disk")
	j.do(steps[0])
	must.Succeed(j.t, os.RemoveAll(j.root+"/data"))
	must.Succeed(j.t, os.MkdirAll(j.root+"/data/lost+found", 0o700))
	j.load.awaitProgress()
	j.do(steps[1])
	j.follow("upgrade.md", "1.")
}

// checkAccessControl checks that the cluster enforces ACLs, passwords and client certificates.
func (j *journey) checkAccessControl(bootstrap string) {
	j.run(`sed 's/password="/&x/' admin.properties >wrong.properties; grep -v keystore node.properties >nobody.properties`)
	const deleteAs = "! tidemark kafka-topics --delete --topic orders --command-config "
	j.await(deleteAs+"alice.properties --bootstrap-server "+bootstrap, "… Topic authorization failed …")
	j.await(deleteAs+"wrong.properties --bootstrap-server "+bootstrap, "… Authentication failed …")
	j.await(deleteAs+"nobody.properties --bootstrap-server kafka1:9094", "… certificate …")
}
