package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/broker/features"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// A sole controller checks that it was not restored from an outdated copy. If a broker with newer metadata connects
// within broker.session.timeout.ms of startup, the controller names that broker, shuts down, and refuses to start on
// the same copy again. If such a broker connects later, the controller keeps running and rejects the broker.

// CheckListeners returns an error if other nodes could not reach this controller through its listeners.
func CheckListeners(static *config.Node, servesClients bool) error {
	c := static.Broker()
	own := static.Controller()
	switch {
	case len(own.Listeners) == 0:
		return errors.New("the controller has no listener: pass --controller HOST:PORT, or add one of " +
			"controller.listener.names to listeners")
	case !servesClients && len(c.ClientListeners()) > 0:
		return fmt.Errorf("a node with process.roles=controller serves no clients: remove %s from listeners",
			c.ClientListeners()[0].Name)
	}
	return nil
}

// CheckMetadataVersion returns an error if metadata.version is too low for other nodes to join.
func CheckMetadataVersion(image *metadata.Image) error {
	return cmp.Or(features.CheckClusterLevel(image, features.AnyBroker), image.CheckMigrated())
}

// levelTimeout limits how long CheckPeers delays startup if a controller does not respond.
const levelTimeout = 2 * time.Second

// CheckPeers asks the other controllers, if any are running, whether the cluster is too old. It lets a controller
// without metadata fail before it writes anything.
func CheckPeers(ctx context.Context, static *config.Node, dialer *peer.Dialer) error {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	others := ClusterIDOptions{Static: static, Dialer: dialer}.others()
	var asking sync.WaitGroup
	for _, o := range others {
		asking.Go(func() {
			defer o.conn.Close()
			o.err = features.CheckController(ctx, o.conn)
		})
	}
	asking.Wait()
	for _, o := range others {
		if o.err != nil {
			return o.err
		}
	}
	return nil
}
