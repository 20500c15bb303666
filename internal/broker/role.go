package broker

import (
	"context"

	"tidemark/internal/broker/control"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/admin"
)

// role is one kind of node. A start calls the first four methods in this order, and ends at the first error.
type role interface {
	// configure resolves the configs, and makes the parts that every node has.
	configure(p *process) (*base, error)
	// check locks the log directories and only reads them. It holds every step that can refuse them or the settings,
	// and judges by the metadata as the start will find it. So whoever wrote a refused directory can still use it.
	check(ctx context.Context) error
	// start claims the log directories, loads them and serves. It fails only if a disk or another node does, or
	// if the metadata is refused that one of several controllers gets from the others.
	start(ctx context.Context) error
	// becomeReady reports the node as ready, and registers the parts of a stop that a failed start must not run.
	becomeReady()

	// foresee takes the place of start in a [Check], whose disk and sockets are stand-ins. It gives the warnings and
	// refusals that start would add, and notes what it cannot tell. checked is the result of check.
	foresee(ctx context.Context, checked error) error

	// adminPort returns the port that check has opened.
	adminPort() *admin.Port
}

// pickRole is the only place that asks which role a node has.
func pickRole(ctx context.Context, p *process) role {
	o := p.opts
	switch props := o.Properties; {
	case len(o.ReadOnly) > 0:
		return new(readOnlyRole)
	case config.ControllerOnly(props):
		return new(controllerRole)
	case config.ServesBrokers(props):
		return new(combinedRole)
	case config.BrokerOnly(props) && config.Trim(props[config.MembershipKey]) == config.Standby:
		return new(standbyRole)
	case config.BrokerOnly(props):
		return new(memberRole)
	case needsOtherControllers(ctx, p):
		return new(combinedRole)
	default:
		return new(singleRole)
	}
}

// warnOfZooKeeper names the ways for a broker with the settings of ZooKeeper mode. A node that has roles and
// controllers only carries the key as a leftover, as Kafka 3 allows.
func warnOfZooKeeper(p *process) {
	has := func(key string) bool { return config.Trim(p.opts.Properties[key]) != "" }
	if !has("zookeeper.connect") || len(p.opts.ReadOnly) > 0 ||
		has("process.roles") && (has("controller.quorum.voters") || has("controller.quorum.bootstrap.servers")) {
		return
	}
	p.log.Warn("zookeeper.connect has no effect, so this node does not join the brokers of that ZooKeeper. Move a " +
		"single broker with tidemark log adopt. Migrate a cluster to KRaft with Kafka 3.9 before Tidemark joins it")
}

// needsOtherControllers tells one of several controllers from a single node, if both could have these settings.
func needsOtherControllers(ctx context.Context, p *process) bool {
	if config.Trim(p.opts.Properties["controller.quorum.bootstrap.servers"]) == "" {
		return false
	}
	static, err := config.NewNodeOfAnyRelease(p.founderProperties()) // configure reports a mistake
	return err == nil && control.NeedsOthers(ctx, p.opts.Network, static, p.opts.FS, p.opts.ClusterID)
}

// checkAll runs checks of an image in order, until one fails.
func checkAll(image *metadata.Image, checks ...func(*metadata.Image) error) error {
	for _, check := range checks {
		if err := check(image); err != nil {
			return err
		}
	}
	return nil
}
