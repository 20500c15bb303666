package pair

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

// Setup is a server.properties with several listeners on loopback, which either broker can run. It always has a
// listener named PLAINTEXT.
type Setup struct {
	Settings map[string]string
	Dir      string // log.dirs
	ports    map[string]int
}

// NewSetup reserves ports for listeners, given as a map from name to security protocol, and adds them to settings.
func NewSetup(t testing.TB, listeners, settings map[string]string) *Setup {
	t.Helper()
	protocols := map[string]string{"PLAINTEXT": "PLAINTEXT"}
	maps.Copy(protocols, listeners)
	ports := proc.FreePorts(t, len(protocols)+1)
	s := &Setup{Dir: filepath.Join(t.TempDir(), "data"), ports: map[string]int{}}
	controller := fmt.Sprintf("127.0.0.1:%d", ports[len(protocols)])
	var bound, advertised, mapped string
	for i, name := range slices.Sorted(maps.Keys(protocols)) {
		s.ports[name] = ports[i]
		bound += fmt.Sprintf(",%s://127.0.0.1:%d", name, ports[i])
		advertised += fmt.Sprintf(",%s://%s", name, s.Addr(name))
		mapped += fmt.Sprintf(",%s:%s", name, protocols[name])
	}
	s.Settings = map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "log.dirs": s.Dir,
		"controller.quorum.voters": "1@" + controller, "controller.listener.names": "CONTROLLER",
		"listeners": "CONTROLLER://" + controller + bound, "advertised.listeners": advertised[1:],
		"listener.security.protocol.map": "CONTROLLER:PLAINTEXT" + mapped, "inter.broker.listener.name": "PLAINTEXT",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "4",
		"group.initial.rebalance.delay.ms": "0", "tidemark.admin.listener": "",
	}
	maps.Copy(s.Settings, settings)
	return s
}

// Addr returns the address of a listener. It has a host name, because Kerberos needs one.
func (s *Setup) Addr(listener string) string { return fmt.Sprintf("localhost:%d", s.ports[listener]) }

// StartKafka runs the setup with Kafka.
func (s *Setup) StartKafka(t testing.TB, k *oracle.Kafka) *proc.Process {
	t.Helper()
	node := k.Start(t, oracle.NodeOptions{Dir: s.Dir, Port: s.ports["PLAINTEXT"], Properties: s.Settings})
	return s.await(t, node.Process)
}

// StartTidemark runs the setup with Tidemark. env holds additional variables, as NAME=VALUE.
func (s *Setup) StartTidemark(t testing.TB, env ...string) *proc.Process {
	t.Helper()
	var text []byte
	for key, value := range s.Settings {
		text = fmt.Appendf(text, "%s=%s\n", key, value)
	}
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return s.await(t, proc.Start(t, "tidemark", "env", append(env, proc.Tidemark(t), "serve", "--config", file)...))
}

func (s *Setup) await(t testing.TB, p *proc.Process) *proc.Process {
	t.Helper()
	for name := range s.ports {
		p.WaitListening(t, s.Addr(name))
	}
	oracle.WaitReady(t, p, s.Addr("PLAINTEXT"))
	return p
}
