package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"tidemark/cmd/tooltest"
	"tidemark/internal/base/network"
	"tidemark/internal/config"
	"tidemark/internal/offline/verify"
	"tidemark/internal/offline/verifybucket"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/objects"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

// simulation is the environment of nodes in a testing/synctest bubble.
type simulation struct {
	cluster *Cluster
	network *simnet.Network
	sent    sync.Map // from a pair of hosts to the bytes of Cluster.LastSent
}

const interBrokerPort = 9091

func newSimulation(c *Cluster) *simulation {
	return &simulation{cluster: c, network: c.Options.Network}
}

// place uses IP addresses, because the tools would ask the real resolver for a name.
func (s *simulation) place(n *Node) {
	host := s.network.Host(fmt.Sprint("node", n.ID))
	addr := func(port uint16) string { return netip.AddrPortFrom(host.IP, port).String() }
	n.Node = node.Simulated(s.cluster.owner, host)
	n.Addr, n.AdminAddr = addr(node.BrokerPort), addr(node.AdminPort)
	n.ControllerAddr, n.VoterAddr = addr(node.ControllerPort), addr(node.ControllerPort)
	n.innerAddr, n.proxyAddr = addr(interBrokerPort), addr(interBrokerPort)
}

func (*simulation) started(testing.TB, *Node) {}

func (s *simulation) clientNetwork() network.Network { return s.network.Client() }

func (s *simulation) startS3(t testing.TB) *s3test.Server {
	return s3test.FakeOn(t, s.network.Host("s3"))
}

func (s *simulation) hold(held traffic, from, to *Node) {
	if held&toBroker != 0 {
		s.network.BlockConnections(from.Host, to.Host, interBrokerPort)
	}
	if held&toController != 0 {
		s.network.BlockConnections(from.Host, to.Host, node.ControllerPort)
	}
	if held&outgoing != 0 {
		s.network.PartitionOneWay(from.Host, to.Host)
	}
}

func (s *simulation) heal() { s.network.Heal() }

func (s *simulation) setLatency(oneWay time.Duration) { s.network.SetLatency(oneWay) }

func (s *simulation) reaches(from, controller *Node) bool {
	return s.network.Reachable(from.Host, controller.Host, node.ControllerPort)
}

func (s *simulation) lastSent(from, to *Node) []byte {
	s.network.Observe(func(from, to *simnet.Host, _ int, request []byte) {
		s.sent.Store([2]*simnet.Host{from, to}, slices.Clone(request))
	})
	last, _ := s.sent.Load([2]*simnet.Host{from.Host, to.Host})
	request, _ := last.([]byte)
	return request
}

func (s *simulation) runTool(t testing.TB, stdin, name string, args []string) proc.Result {
	ctx, cancel := context.WithTimeout(t.Context(), proc.Timeout)
	defer cancel()
	var stdout, stderr toolOutput
	exit := tooltest.Run(ctx, &tooltest.Env{Stdin: strings.NewReader(stdin), Stdout: &stdout, Stderr: &stderr,
		Now: time.Now, ClientOptions: s.cluster.connectionOptions(AdminUser)}, name, args...)
	return proc.Result{Stdout: stdout.String(), Stderr: stderr.String(), Exit: exit}
}

// toolOutput collects what the goroutines of a tool print.
type toolOutput struct {
	mu   sync.Mutex
	text strings.Builder
}

func (o *toolOutput) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *toolOutput) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

func (*simulation) onRealDisk(t testing.TB, n *Node, tool func(config string)) {
	root, settings := t.TempDir(), maps.Clone(n.Settings)
	settings["log.dirs"] = root + strings.Join(n.Dirs(), ","+root)
	identity := filepath.Join(n.Dir(), layout.MetaPropertiesFile)
	formatted := n.Exists(identity)
	if formatted {
		must.Succeed(t, CopyTree(vfs.OS(), root+identity, n.FS, identity))
	}
	tool(node.WriteProperties(t, settings))
	if !formatted {
		n.CopyFrom(t, root, "/")
	}
}

func (*simulation) verifyFiles(t testing.TB, n *Node) {
	t.Helper()
	for _, f := range ledger.Findings(t, n.FS, n.Dirs()) {
		if !n.explains(f) {
			t.Errorf("the files of %v: %+v", n, f)
		}
	}
}

// explains reports whether a finding only shows an injected fault that a broker need not undo.
func (n *Node) explains(f verify.Finding) bool {
	switch f.Kind {
	case verify.FutureTime:
		return n.Cluster.clockWasAhead && slices.Contains(CoordinatorTopics, f.Topic)
	case verify.TxnEntryWrong:
		// A broker keeps an entry with a lower first or last stable offset if it selects the same records.
		return slices.Contains(n.damaged, f.File)
	}
	return false
}

func (s *simulation) verifyBucket(t testing.TB, topic string) (findings []verify.Finding, err error) {
	c := s.cluster
	settings, err := config.StoreSettings(c.Store.settings)
	must.Succeed(t, err)
	o := verifybucket.Options{Deep: true, WantedTopic: func(stored catalog.Topic) bool { return stored.Name == topic }}
	o.Store, err = objects.New(vfs.NewMem(), c.Store.Bucket, settings)
	must.Succeed(t, err)
	defer o.Store.Close()
	result, err := tooltest.VerifyBucket(t.Context(), o, c.LiveBrokers()[0].Addr, c.connectionOptions(AdminUser)...)
	if err != nil {
		return nil, err
	}
	if result.Summary.Partitions == 0 {
		return nil, fmt.Errorf("the bucket has no partition of %s", topic)
	}
	for _, f := range result.Findings {
		findings = append(findings, f.Finding)
	}
	return findings, errors.Join(result.Unchecked...)
}
