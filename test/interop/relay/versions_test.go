//go:build oracle

package relay

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/versions"
)

// installation is how a user has set Kafka up.
type installation struct {
	dirs       int
	dynamic    bool   // the quorum
	level      string // the release whose levels the directory has, if that is not Kafka's own
	format     []string
	properties map[string]string
	warnings   []string // patterns of those that Tidemark gives for the properties
}

// install returns a world in which both programs run with one server.properties, and the address for logins.
func install(t *testing.T, version string, in installation) (w *world, scramAddr string) {
	w = newWorld(t, version, in.dirs)
	w.level = in.level
	w.expected = regexp.MustCompile(strings.Join(append(in.warnings, "defaults differ", "client metrics",
		`stored configs have no effect" keys=\[?interval\.ms\]? `), "|"))
	ports := proc.FreePorts(t, 3)
	addr := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	all := map[string]string{
		"log.dirs":                        strings.Join(w.dirs, ","),
		"listeners":                       "PLAINTEXT://" + addr(0) + ",CONTROLLER://" + addr(1),
		"controller.quorum.voters":        "1@" + addr(1),
		"auto.create.topics.enable":       "false",
		"log.retention.check.interval.ms": "3600000",
		"authorizer.class.name":           "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                     "User:ANONYMOUS;User:always",
		"metadata.log.segment.ms":         "500",

		"metadata.log.max.record.bytes.between.snapshots": "2000",
	}
	if w.has("3.5") {
		all["listeners"] += ",SASL_PLAINTEXT://" + addr(2)
		all["advertised.listeners"] = "PLAINTEXT://" + addr(0) + ",SASL_PLAINTEXT://" + addr(2)
		all["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
		all["sasl.enabled.mechanisms"] = "SCRAM-SHA-256"
		all["listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config"] =
			"org.apache.kafka.common.security.scram.ScramLoginModule required;"
	}
	if w.has("3.6") {
		all["delegation.token.secret.key"] = "secret"
	}
	for groupType, since := range map[string]string{"consumer": "4.0", "streams": "4.1"} {
		if w.has(since) {
			all["group."+groupType+".session.timeout.ms"] = strconv.Itoa(sessionMs)
			all["group."+groupType+".max.session.timeout.ms"] = strconv.Itoa(sessionMs)
		}
	}
	if in.dynamic {
		all["controller.quorum.voters"], all["controller.quorum.bootstrap.servers"] = "", addr(1)
		in.format = append(in.format, "--standalone")
	}
	maps.Copy(all, in.properties)
	w.node = w.kafka.Prepare(t, oracle.NodeOptions{Dir: w.dirs[0], Port: ports[0], Properties: all, Format: in.format})
	if err := os.Chmod(w.node.Config, 0o600); err != nil { // it has a secret
		t.Fatal(err)
	}
	return w, addr(2)
}

// addGroups adds a group of each type that the levels have. Nobody may join the other types.
func (w *world) addGroups(share, streams bool) {
	w.parts = append(w.parts, &classicGroup{w: w, name: "classic"}, &pendingOffset{w: w})
	add := func(on bool, beat heartbeat, parts ...part) {
		if !on {
			parts = []part{closedGroup{w, beat}}
		}
		w.parts = append(w.parts, parts...)
	}
	add(w.has("4.0"), consumerBeat, &assignedGroup{w: w, name: "consumer", beat: consumerBeat},
		&assignedGroup{w: w, name: "pattern", beat: consumerBeat})
	add(streams, streamsBeat, &assignedGroup{w: w, name: "streams", beat: streamsBeat})
	add(share, shareBeat, &queue{w: w})
}

// relayAll hands everything around that the levels of an installation have.
func relayAll(t *testing.T, version string, in installation, order string) {
	w, scramAddr := install(t, version, in)
	w.parts = []part{&levels{w: w}, newSettings(w, users, acls, quotas, brokerConfigs, subscriptions, groupConfigs)}
	if w.has("3.5") {
		w.parts = append(w.parts, &logins{w: w, addr: scramAddr})
	}
	features := strings.Join(in.format, " ")
	w.addGroups(w.has("4.2") || strings.Contains(features, "share"), w.has("4.2") || strings.Contains(features, "streams"))
	shots := &snapshots{w: w}
	w.parts = append(w.parts, shots)
	for _, l := range legs(order) {
		w.run(l)
		shots.dropCovered()
	}
}

// TestVersionsTakeOver passes a directory from each release to Tidemark and back, after a clean stop and after SIGKILL.
func TestVersionsTakeOver(t *testing.T) {
	versions.Open(t, versions.TakeOver, func(t *testing.T, r versions.Release) {
		t.Run("two directories", func(t *testing.T) {
			relayAll(t, r.Version, installation{dirs: 2, dynamic: !oracle.Before(r.Version, "3.9")}, "K T! K! T K")
		})
		if !versions.Thorough() {
			return
		}
		if test := earlyAccess[r.Version]; test != nil {
			t.Run("early access", func(t *testing.T) { test(t, r.Version) })
		}
		if r.Version == "3.9.2" {
			t.Run("migrated", func(t *testing.T) { relayMigrated(t, r.Version) })
		}
		t.Run("oldest level", func(t *testing.T) {
			relayAll(t, r.Version, installation{dirs: 1, level: "3.3", format: []string{"--release-version", "3.3-IV3"}},
				"K T K")
		})
		t.Run("compacted", func(t *testing.T) {
			w, _ := install(t, r.Version, installation{dirs: 1, properties: eagerCleaner})
			w.parts = []part{&classicGroup{w: w, name: "classic"}}
			if w.has("4.0") {
				w.parts = append(w.parts, &assignedGroup{w: w, name: "pattern", beat: consumerBeat})
			}
			w.relayCompacted("K T K")
		})
	})
}
