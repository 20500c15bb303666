package connectcheck

import (
	"fmt"
	"slices"

	"tidemark/internal/human/printable"
	"tidemark/internal/observe/why"
)

// cause is a kind of problem. The names and steps are documented output.
type cause struct{ name, step, headline string }

var (
	badAddress        = cause{"bootstrap-address", "address", "Bootstrap address is not HOST:PORT"}
	unresolved        = cause{"unresolved-host", "dns", "Host name cannot be resolved"}
	portClosed        = cause{"port-closed", "tcp", "TCP connection was refused"}
	connectTimeout    = cause{"connect-timeout", "tcp", "TCP connection timed out"}
	noRoute           = cause{"no-route", "tcp", "Host cannot be reached"}
	ipVersion         = cause{"ip-version", "tcp", "Only one of IPv4 and IPv6 works"}
	connectionClosed  = cause{"connection-closed", "protocol", "Connection is closed without a response"}
	noResponse        = cause{"no-response", "protocol", "Server accepts connections but does not respond"}
	notKafka          = cause{"not-kafka", "protocol", "Another service is listening on the port"}
	controllerPort    = cause{"controller-listener", "protocol", "Port belongs to a controller listener"}
	wrongProtocol     = cause{"security-protocol", "protocol", "security.protocol does not match the listener"}
	untrusted         = cause{"untrusted-certificate", "tls", "Broker's certificate is not trusted"}
	expired           = cause{"expired-certificate", "tls", "Broker's certificate has expired or is not yet valid"}
	wrongName         = cause{"certificate-name", "tls", "Broker's certificate does not match the host name"}
	clientCertificate = cause{"client-certificate", "tls", "Listener requires a valid client certificate"}
	handshakeFailed   = cause{"tls-handshake", "tls", "TLS handshake failed"}
	wrongMechanism    = cause{"sasl-mechanism", "sasl", "SASL mechanism is not enabled"}
	wrongCredentials  = cause{"sasl-authentication", "sasl", "SASL authentication failed"}
	noMetadata        = cause{"no-metadata", "metadata", "Broker returns no usable metadata"}
	missingListener   = cause{"missing-listener", "metadata", "Listener is missing on some brokers"}
	duplicateAddress  = cause{"advertised-duplicate", "metadata", "Several brokers advertise the same address"}
	wildcardAddress   = cause{"advertised-wildcard", "metadata", "Broker advertises a wildcard address"}
	loopbackAddress   = cause{"advertised-loopback", "metadata", "Broker advertises a loopback address"}
	privateAddress    = cause{"advertised-private", "tcp", "Broker advertises an unreachable private address"}
	wrongPort         = cause{"advertised-port", "tcp", "Broker advertises the wrong port"}
	wrongCluster      = cause{"wrong-cluster", "identity", "Address leads to another cluster"}
	wrongBroker       = cause{"wrong-broker", "identity", "Advertised address leads to another broker"}
	wrongListener     = cause{"wrong-listener", "identity", "Advertised address leads to another listener"}
)

// problem is the first step that fails on the way to an address.
type problem struct {
	cause
	severity string
	address  string
	nodes    []int32 // the brokers that advertise the address; nil for a bootstrap server
	// detail completes a sentence about the address. It is the whole text if there is no address.
	detail string
	advice string
}

func (c cause) problem(format string, args ...any) *problem {
	return &problem{cause: c, severity: why.Error, detail: fmt.Sprintf(format, args...)}
}

func (p *problem) advise(format string, args ...any) *problem {
	p.advice = fmt.Sprintf(format, args...)
	return p
}

func (p *problem) at(e endpoint, nodes ...int32) *problem {
	p.address, p.nodes = e.String(), nodes
	return p
}

func (p *problem) as(severity string) *problem {
	p.severity = severity
	return p
}

// unreachable reports whether no TCP connection was established.
func (p *problem) unreachable() bool { return p.step == "dns" || p.step == "tcp" }

func (p *problem) sentence() string {
	switch {
	case p.address == "":
		return p.detail
	case len(p.nodes) == 0:
		return fmt.Sprintf("Bootstrap server %s: %s", p.address, p.detail)
	case len(p.nodes) == 1:
		return fmt.Sprintf("Broker %d advertises %s, but %s", p.nodes[0], p.address, p.detail)
	}
	return fmt.Sprintf("Brokers %s advertise %s, but %s", listOf(p.nodes), p.address, p.detail)
}

// findingsOf merges the problems that differ only in their address, such as a wrong password.
func findingsOf(problems []*problem) (findings []why.Finding) {
	for len(problems) > 0 {
		p := problems[0]
		sentence, nodes := p.sentence(), slices.Clone(p.nodes)
		var others []string
		problems = slices.DeleteFunc(problems[1:], func(o *problem) bool {
			same := o.cause == p.cause && o.severity == p.severity && o.detail == p.detail && o.advice == p.advice
			if same {
				nodes = append(nodes, o.nodes...)
			}
			if same && o.address != p.address {
				others = append(others, o.address)
			}
			return same
		})
		if len(others) > 0 {
			sentence += " The same applies to " + listOf(others) + "."
		}
		findings = append(findings, why.Finding{Type: "cause", Area: why.Cluster, Cause: p.name, Severity: p.severity,
			Partition: -1, Headline: p.headline, Sentence: printable.Line(sentence), Advice: printable.Line(p.advice),
			Nodes: nodes, Step: p.step, Address: p.address})
	}
	return findings
}
