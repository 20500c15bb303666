package admin

import (
	"maps"
	"time"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
)

// AttachMetadata gives the port the cluster metadata, so that it can find other nodes even while this one is not ready.
func (p *Port) AttachMetadata(image func() *metadata.Image) { p.metadata.Store(&image) }

// Surveyor returns the surveyor through which the node collects the state of its cluster.
func (p *Port) Surveyor() *survey.Surveyor { return p.surveyor }

func (p *Port) newSurveyor() *survey.Surveyor {
	startedMs := time.Now().UnixMilli()
	return survey.New(survey.Options{Mux: p.o.Mux, Clock: time.Now, Memory: p.o.Memory, Dirs: p.o.Health.Dirs,
		Image: p.image, Broker: p.readyBroker, State: func() survey.State { return p.state(startedMs) },
		MemoryLimit: p.o.MemoryLimit, Verdict: p.o.Health.Verdict})
}

func (p *Port) image() *metadata.Image {
	if image := p.metadata.Load(); image != nil {
		return (*image)()
	}
	return metadata.NewImage()
}

func (p *Port) readyBroker() *survey.Broker {
	n := p.node.Load()
	if n == nil || !p.o.Health.Ready() {
		return nil
	}
	return &survey.Broker{Replicas: n.Replicas, Groups: n.Groups, Tiers: n.Tiers, Standalone: !n.GroupsElsewhere,
		Standby: n.Standby}
}

func (p *Port) state(startedMs int64) survey.State {
	h := p.o.Health
	s := survey.State{StartedMs: startedMs, NotReadyReason: p.startupProblem(), Quorum: p.quorumStatus(),
		Health: h.Verdict.Status()}
	if p.o.RenewalFailures != nil {
		s.RejectedStores = maps.Clone(p.o.RenewalFailures())
		maps.DeleteFunc(s.RejectedStores, func(_, reason string) bool { return reason == "" })
	}
	if c := p.controller.Load(); c != nil && c.Incidents != nil {
		s.ControllerIncidents = c.Incidents()
	}
	if !h.Ready() {
		return s
	}
	if s.NotReadyReason == "" {
		s.NotReadyReason = h.diskProblem()
	}
	s.Remarks, s.ControllerSilenceMs = h.Remarks(), h.ControllerSilence().Milliseconds()
	if n := p.node.Load(); n != nil {
		s.Incidents, s.Standalone, s.ReadOnly = n.Incidents(), !n.GroupsElsewhere, n.ReadOnly
		s.Setup = n.Setup
		if n.Listeners != nil {
			s.ListenerState = n.Listeners()
		}
	}
	return s
}
