package broker

import (
	"tidemark/internal/broker/access"
	"tidemark/internal/broker/control"
	"tidemark/internal/broker/coordination"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/settings"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/observe/admin"
	"tidemark/internal/observe/monitor"
	"tidemark/internal/serve/server"
	"tidemark/internal/storage/logdir"
)

// Parts are the pieces of a role that tests look into. Those that the role lacks are nil.
type Parts struct {
	Dirs       *disks
	service    *brokerService
	membership *clusterBroker
	Controller *control.Controller
}

func (b *Broker) Parts() Parts {
	ofMember := func(m *clusterBroker, c *control.Controller) Parts {
		return Parts{m.dirs, m.service, m, c}
	}
	switch r := b.role.(type) {
	case *singleRole:
		return Parts{Dirs: r.dirs, service: r.service}
	case *readOnlyRole:
		return Parts{Dirs: r.dirs, service: r.service}
	case *controllerRole:
		return Parts{Dirs: r.dirs, Controller: r.control.controller}
	case *brokerRole:
		return ofMember(r.broker, nil)
	case *standbyRole:
		return ofMember(r.broker, nil)
	case *combinedRole:
		return ofMember(r.broker, r.control.controller)
	}
	panic("unknown role")
}

func (b *Broker) Config() *config.Broker                   { return b.base.config() }
func (b *Broker) ServedClusterID() string                  { return b.Parts().service.o.clusterID }
func (b *Broker) Dirs() *logdir.Manager                    { return b.Parts().Dirs.Logs() }
func (b *Broker) Quorum() quorum.Source                    { return b.Parts().service.o.metadata }
func (b *Broker) Replicas() *replica.Manager               { return b.Parts().service.replicas }
func (b *Broker) Server() *server.Server                   { return b.Parts().service.server }
func (b *Broker) Coordinators() *coordination.Coordinators { return b.Parts().service.coordinators }
func (b *Broker) Member() *lifecycle.Manager               { return b.Parts().membership.lifecycle }
func (b *Broker) Observer() lifecycle.Observer             { return b.Parts().membership.observer }
func (b *Broker) ACLs() *access.ACLs                       { return &b.base.acls }
func (b *Broker) Settings() *settings.Live                 { return b.base.settings }
func (b *Broker) Listeners() *listeners.Set                { return b.base.listeners }
func (b *Broker) Metrics() *monitor.Metrics                { return b.base.metrics }
func (b *Broker) Mux() *noderpc.Mux                        { return b.base.mux }
func (b *Broker) Tiers() *tiers.Storage                    { return b.base.tiers }
func (b *Broker) AdminPort() *admin.Port                   { return b.role.adminPort() }

// Newest returns the metadata of a node's controller, which its broker may not have applied yet.
func (b *Broker) Newest() quorum.LocalView { return b.Parts().Controller.Node().LocalView() }
