package cluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/base/network"
	"tidemark/internal/offline/verify"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

// loopback is the environment of real processes.
type loopback struct {
	*proxyNetwork
	cluster *Cluster
}

func newLoopback(c *Cluster) loopback {
	proc.Tidemark(c.owner) // builds it before any session runs
	return loopback{newProxyNetwork(c.owner), c}
}

func (l loopback) place(n *Node) {
	t := l.cluster.owner
	n.Node = node.New(t, node.Binary{})
	n.innerAddr = n.NewAddr()
	if l.cluster.Options.Measured && !l.cluster.Options.Proxied {
		n.proxyAddr, n.VoterAddr = n.innerAddr, n.ControllerAddr
		return
	}
	n.proxyAddr, n.VoterAddr = n.NewAddr(), n.NewAddr()
	l.proxies[n] = []*proxy{l.newProxy(t, n.ID, toBroker, n.proxyAddr, n.innerAddr),
		l.newProxy(t, n.ID, toController, n.VoterAddr, n.ControllerAddr)}
}

func (loopback) clientNetwork() network.Network { return network.System }

func (loopback) startS3(t testing.TB) *s3test.Server { return s3test.Fake(t) }

func (loopback) runTool(t testing.TB, stdin, name string, args []string) proc.Result {
	return proc.Run(t, stdin, proc.Tidemark(t), append([]string{name}, args...)...)
}

func (loopback) onRealDisk(t testing.TB, n *Node, tool func(config string)) {
	tool(node.WriteProperties(t, n.Settings))
}

func (loopback) verifyFiles(t testing.TB, n *Node) { ledger.VerifyFiles(t, n.Dirs()...) }

func (l loopback) verifyBucket(t testing.TB, topic string) (findings []verify.Finding, err error) {
	c := l.cluster
	r := c.Tidemark(t, "log", slices.Concat([]string{"verify", "--json", "--deep", "--min-age", "0", "--topic", topic,
		"--config", node.WriteProperties(t, c.Store.settings), "--bootstrap-server", c.LiveBrokers()[0].Addr},
		c.ToolArgs(t))...)
	if r.Exit > 1 || r.Stderr != "" {
		return nil, fmt.Errorf("%+v", r)
	}
	for line := range strings.Lines(r.Stdout) {
		var f verify.Finding
		must.Succeed(t, json.Unmarshal([]byte(line), &f))
		if f.Type == "finding" {
			findings = append(findings, f)
		}
	}
	return findings, nil
}
