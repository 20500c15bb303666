package broker

import (
	"context"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/api"
)

// forwarder returns the way to the remote controller, or nil if the cluster has none.
func (d *door) forwarder() api.Forwarder {
	if remote, ok := d.cluster.(api.Forwarder); ok {
		return forwardingDoor{remote, d}
	}
	return nil
}

// forwardingDoor ends forwarded requests when the door shuts, so that a missing controller does not delay a stop.
type forwardingDoor struct {
	api.Forwarder
	door *door
}

// Forward implements api.Forwarder.
func (d forwardingDoor) Forward(ctx context.Context, client *protocol.Conn, h protocol.RequestHeader,
	body []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(d.door.open, cancel)()
	return d.Forwarder.Forward(ctx, client, h, body)
}

// Await implements api.Forwarder. It also waits for the logs of new partitions, which the client is about to use.
func (d forwardingDoor) Await(ctx context.Context, offset int64) error {
	err := d.Forwarder.Await(ctx, offset)
	d.door.replicas.AwaitLogs(ctx)
	return err
}
