package why

import (
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/observe/survey"
	"tidemark/internal/security/auth"
	"tidemark/internal/serve/incident"
)

// These rules explain the topic lookups and connections that brokers have rejected.

// incidentGroup merges incidents that differ only in their client. It holds the latest one, with the total count and
// the earliest start time.
type incidentGroup struct {
	incident.Incident
	each    []incident.Incident
	busiest incident.Incident // the one with the most requests
}

// groupIncidents merges the incidents of the given kinds by resource, error, listener and API. It omits those of
// clients that have joined their group since.
func (cs *clusterState) groupIncidents(kinds ...incident.Kind) (groups []incidentGroup) {
	for _, in := range cs.incidents {
		if !slices.Contains(kinds, in.Kind) || cs.joinedSince(&in) {
			continue
		}
		i := slices.IndexFunc(groups, func(r incidentGroup) bool {
			return r.Resource == in.Resource && r.Code == in.Code && r.Listener == in.Listener && r.Reason == in.Reason &&
				r.API == in.API
		})
		if i < 0 {
			groups = append(groups, incidentGroup{in, []incident.Incident{in}, in})
			continue
		}
		r := &groups[i]
		r.each = append(r.each, in)
		if in.Count > r.busiest.Count {
			r.busiest = in
		}
		if in.Last.After(r.Last) {
			r.Incident, in = in, r.Incident
		}
		r.Merge(&in)
	}
	return groups
}

func (cs *clusterState) forIncidents(f *Finding, r *incidentGroup) *Finding {
	for i := range r.each {
		cs.forIncident(f, &r.each[i])
	}
	return f
}

func (r *incidentGroup) who() string {
	name := "A client at " + r.Host.String()
	if r.ClientID != "" {
		name = describeClient(&r.Incident)
	}
	if len(r.each) > 1 {
		name += fmt.Sprintf(" (one of %d)", len(r.each))
	}
	return name
}

func (cs *clusterState) describeFrequency(r *incidentGroup) string {
	return fmt.Sprintf("%s, most recently %s ago", numFmt.Count(r.Count, "time"), numFmt.Span(cs.nowMs-r.Last.UnixMilli()))
}

// persists distinguishes a client that keeps retrying from one that tried once.
func (r *incidentGroup) persists() bool {
	return r.Count >= 3 && r.Last.Sub(r.First).Milliseconds() >= longWaitMs
}

// resourceFlag returns the type of a resource as kafka-acls spells it.
func resourceFlag(r auth.Resource) string {
	if r.Type == auth.TransactionalIDType {
		return "transactional-id"
	}
	return strings.ToLower(r.Type.String())
}

func missingTopics(cs *clusterState, add func(*Finding)) {
	explained := map[string]bool{}
	for _, r := range cs.groupIncidents(incident.NotCreated) {
		if name := r.Resource.Name; coordinated[name].clients == "" {
			explained[name] = true
			add(newFinding(Error, "Clients wait for topic %s, whose automatic creation has failed %s: %s", name,
				cs.describeFrequency(&r), r.Detail).
				advise("Create it with kafka-topics, or correct default.replication.factor.").forPartition(name, -1))
		}
	}
	for _, r := range cs.groupIncidents(incident.UnknownTopic) {
		if name := r.Resource.Name; r.persists() && !explained[name] && coordinated[name].clients == "" &&
			!cs.subscribed(name) {
			finding := newFinding(Warning, "%s has asked for topic %s %s, but it does not exist.", r.who(), name,
				cs.describeFrequency(&r)).
				recommend(suggest("Correct the name in the client, or create the topic:",
					cs.toolCommand("kafka-topics").Add("--create").Flag("--topic", name)))
			add(cs.forIncidents(finding.forPartition(name, -1), &r))
		}
	}
}

// recreatedTopics reports a deleted topic that a client has created again automatically. The finding is only a note if
// the topic has been written to, because deleting a topic is a common way to empty it.
func recreatedTopics(cs *clusterState, add func(*Finding)) {
	for _, r := range cs.groupIncidents(incident.Recreated) {
		name := r.Resource.Name
		written := slices.ContainsFunc(cs.partitionsWithOffsets(name), func(p *survey.Partition) bool { return p.End > 0 })
		finding := newFinding(warnIf(!written), "%s (%s) has requested the metadata of the deleted topic %s, which "+
			"created it again %s.", r.who(), r.Principal, name, cs.describeFrequency(&r)).
			advise("If the topic should stay deleted, remove it from that client's settings, set " +
				"allow.auto.create.topics=false there, or restart the brokers with auto.create.topics.enable=false. Then " +
				"delete it again.")
		finding.prominent = true
		add(finding.forPartition(name, -1))
	}
}

// subscribed reports whether a group subscribes to a topic, in which case missingSubscriptions covers it.
func (cs *clusterState) subscribed(topic string) bool {
	for i := range cs.groups {
		if slices.Contains(cs.groups[i].Subscribed, topic) {
			return true
		}
	}
	return false
}

var disconnections = map[incident.Reason]struct{ what, advice string }{
	incident.Handshake: {"its TLS handshake failed", "Check its security.protocol, its truststore and any certificate."},
	incident.Login: {"authentication failed",
		"Check its user, password and sasl.mechanism; the broker's log shows the user and the reason. " +
			"A PLAIN user needs an option user_NAME in the listener's JAAS config, and a SCRAM user needs a credential " +
			"for that mechanism."},
	incident.NoLogin: {"it did not authenticate", "Set its security.protocol and its SASL settings."},
	incident.Frame: {"its request could not be read",
		"Check its security.protocol and port, and socket.request.max.bytes if its requests are that large."},
	incident.Version: {"the broker does not support its request", "Let the client negotiate versions, or upgrade it."},
	incident.Limit:   {"it exceeded a limit", "Look for a client that leaks connections, or raise the limit."},
	incident.Timeout: {"it was too slow", "Check its security.protocol, and look for network problems or long pauses."},
	incident.Closed:  {"the broker could not serve its request", "Correct or upgrade the client."},
}

// rejectedConnections reports isolated attempts as a note, because port scanners and typos cause them too.
func rejectedConnections(cs *clusterState, add func(*Finding)) {
	for _, r := range cs.groupIncidents(incident.Disconnected) {
		if d, known := disconnections[r.Reason]; known {
			if r.Detail != "" {
				d.what += " (" + r.Detail + ")"
			}
			if r.Reason == incident.Handshake && strings.Contains(r.Detail, "the broker's certificate") {
				d.advice = "If the broker's certificate was replaced, or other clients fail too, check the broker's " +
					"ssl.keystore.location for a missing intermediate certificate or another CA. Otherwise, check the " +
					"client's truststore and the host name that it uses."
			}
			serious := r.Count >= 3 && r.Reason != incident.Timeout // a health check may leave its connection open
			finding := newFinding(warnIf(serious), "%s was disconnected from listener %s %s, because %s.", r.who(), r.Listener,
				cs.describeFrequency(&r), d.what).advise("%s", d.advice)
			add(cs.forIncidents(cs.noteIfOver(finding, &r.Incident), &r))
		}
	}
}
