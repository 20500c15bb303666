package why

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/serve/incident"
)

// These rules find clients that are sent to a controller listener.

// application matches the client ids and libraries of programs that have no reason to contact a controller.
var application = regexp.MustCompile(`(?i)producer|consumer|rdkafka|confluent-kafka|sarama|kafkajs|kafka-python`)

// needsBroker reports whether a client of a controller listener is certainly not an admin tool or a health check.
func needsBroker(in *incident.Incident) bool {
	return in.Kind == incident.ControllerClient &&
		(in.API != kmsg.ApiVersions || application.MatchString(in.ClientID+" "+in.Detail))
}

func controllerClients(cs *clusterState, add func(*Finding)) {
	for _, n := range cs.nodes {
		for _, in := range n.ControllerIncidents {
			if finding := cs.controllerClient(n, &incidentGroup{Incident: in}); finding != nil {
				add(cs.noteIfOver(finding, &in).forCluster().forNodes(n.ID))
			}
		}
	}
}

func (cs *clusterState) controllerClient(n *node, r *incidentGroup) (finding *Finding) {
	const nextRequestMs = 2000 // an admin tool sends its request well within this time
	what := fmt.Sprintf("%s has connected to the controller listener %s of node %d, %s", r.who(), r.Listener, n.ID,
		cs.describeFrequency(r))
	switch {
	case needsBroker(&r.Incident):
		finding = newFinding(Warning, "%s. That listener serves no topics or groups.", what)
	case r.Kind == incident.ControllerClient && r.ClientID == "" && r.Detail == "":
		return nil // a node may send this before SASL authentication, and use its client id only afterwards
	case r.Kind == incident.ControllerClient && cs.nowMs-r.First.UnixMilli() >= nextRequestMs:
		finding = newFinding(Note, "%s, and sent only ApiVersions. Unless it is a health check, it expects a broker there.",
			what)
	case r.Count >= 3 &&
		slices.Contains([]incident.Reason{incident.Handshake, incident.Login, incident.NoLogin, incident.Frame}, r.Reason):
		finding = newFinding(Note, "%s, but %s. It is either a client at the wrong port, or a node with the wrong security "+
			"settings.", what, disconnections[r.Reason].what)
	default:
		return nil
	}
	finding.prominent, finding.unknownScope = true, true
	address, _ := suggestion.BootstrapServer(cs.reachableBrokers)
	return finding.advise(
		"Set the client's bootstrap.servers to a broker's listener, such as %s. If it is already set that "+
			"way, check that no advertised.listeners or port mapping leads to the controller's port.", address)
}

// advertisedController reports a client listener that advertises a controller's port. That can be correct behind a port
// mapping, so nothing is reported if the listener's clients show that there is one. The finding is an error only if
// producers or consumers are arriving at the controller.
func advertisedController(cs *clusterState, n *node, e metadata.Endpoint) *Finding {
	if n.Sockets[e.Name].Port() == e.Port {
		return nil
	}
	for _, owner := range slices.Concat([]*node{n}, cs.nodes) {
		for _, c := range cs.controllerEndpoints(owner) {
			sameAddress := strings.EqualFold(c.Address(), e.Address()) || owner.Sockets[c.Name].String() == e.Address()
			// In a container, the same loopback address can lead elsewhere.
			mapped := n.hasClients(e.Name) && (!sameAddress || config.Listener{Host: e.Host}.IsLocal())
			if mapped || !sameAddress && (owner != n || c.Port != e.Port && n.portOwner(e) != c.Name) {
				continue
			}
			finding := newFinding(warnIf(sameAddress || n.unmapped[e.Name]),
				"Broker %d advertises %s for listener %s, but that port belongs to the "+
					"controller listener %s of node %d. Without a port mapping, clients can neither produce nor consume there.",
				n.ID, e.Address(), e.Name, c.Name, owner.ID).forNodes(n.ID)
			finding.prominent = true
			if slices.ContainsFunc(owner.ControllerIncidents,
				func(in incident.Incident) bool { return needsBroker(&in) && cs.ongoing(&in) }) {
				finding.Severity = Error
			}
			port := "the listener's own port"
			if socket, known := n.Sockets[e.Name]; known {
				port = fmt.Sprint("port ", socket.Port())
			}
			return finding.advise("Use %s for %s in advertised.listeners, and restart the broker.", port, e.Name)
		}
	}
	return nil
}

// controllerEndpoints falls back to the metadata for a node that runs Kafka.
func (cs *clusterState) controllerEndpoints(n *node) []metadata.Endpoint {
	for c := range cs.image.Controllers() {
		if c.ID == n.ID && len(n.ControllerEndpoints) == 0 {
			return c.Endpoints
		}
	}
	return n.ControllerEndpoints
}
