package broker

import (
	"context"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/member"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// memberFailure introduces the reason for which a member has stopped.
const memberFailure = "the broker had to leave the cluster"

// membership is the wiring that the three roles of a broker in a cluster share. They differ in how they reach the
// controller, and in what their clients see.
type membership struct {
	base   *base
	dirs   *disks
	member *member.Member
	peers  member.Peers // set by check

	// Set by observe and load.
	observer member.Observer
	service  *service
}

// newMembership locks the directories. controllers returns the addresses of the controllers, for messages.
func newMembership(b *base, controllers func() []string, stayFenced bool) (*membership, error) {
	dirs, err := openDisks(b, ownership.Open, true)
	if err != nil {
		return nil, err
	}
	m := member.New(member.Options{Settings: b.settings, Dirs: dirs.Dirs, Controllers: controllers,
		StayFenced: stayFenced, AcceptLostLogs: b.opts.AcceptLostLogs, Fail: b.fail, Scheduler: b.scheduler, Log: b.log})
	b.stops.add(leaveCluster, func(ctx context.Context) error {
		m.Leave(ctx)
		return nil
	})
	dirs.broker = m
	dirs.failWithHome(m.ReportFailed)
	return &membership{base: b, dirs: dirs, member: m}, nil
}

// check refuses a cluster that this broker cannot join, and prepares the connections to its brokers.
func (m *membership) check(ctx context.Context, expected *metadata.Image) error {
	b := m.base
	if err := checkAll(expected, b.guards.CheckStored, m.member.CheckCluster); err != nil {
		return err
	}
	if err := checkService(b, m.dirs, expected); err != nil {
		return err
	}
	dialer, err := b.listeners.BrokerDialer()
	if err != nil {
		return err
	}
	m.peers = member.Peers{Settings: b.settings, Dialer: dialer}
	return b.listeners.CheckPorts(ctx)
}

// observe follows the metadata through observer, until the stop.
func (m *membership) observe(observer member.Observer, lastSeen *metadata.Image) {
	m.observer = observer
	m.base.stops.close(lastImage, "metadata log", observer)
	m.member.Observe(observer, lastSeen)
}

// load registers the broker, and then loads its logs. o needs only the fields shown, leader and ownGroups.
func (m *membership) load(ctx context.Context, o serviceOptions) error {
	b := m.base
	m.peers.Expect(m.observer)
	o.clusterID, o.metadata, o.features = m.dirs.ClusterID(), m.observer, m.member.Features
	o.replication, o.connect = m.member.Replication(m.peers), m.peers.Connect
	m.service = newService(b, m.dirs, o)
	if err := b.listen(ctx); err != nil {
		return err
	}
	if err := m.member.Register(ctx, b.listeners.Clients().Endpoints()); err != nil {
		return err
	}
	if err := m.member.Load(ctx, m.service); err != nil {
		return err
	}
	m.service.scheduleHighWatermarks()
	return nil
}

// serve accepts connections, and then asks the controller for work.
func (m *membership) serve(ctx context.Context) error {
	if err := m.service.serve(ctx); err != nil {
		return err
	}
	if err := m.member.Unfence(ctx); err != nil {
		return err
	}
	access.WarnOfTokens(m.base.log, m.base.settings.Static(), m.observer.Image())
	return nil
}

func (m *membership) becomeReady(port *admin.Port, partitionsElsewhere bool) {
	m.service.keepDisks()
	m.service.becomeReady(port, view{partitionsElsewhere: partitionsElsewhere, groupsElsewhere: true})
}
