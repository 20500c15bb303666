package cli

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Destination says where and how a client connects.
type Destination struct {
	Bootstrap   string
	Controllers bool // Bootstrap lists controllers instead of brokers
	ClientID    string
	Security    Security
}

// A ConnectionObserver learns about the clients of a command, in order to explain their failures.
type ConnectionObserver interface {
	// Observe returns the hook for a new client.
	Observe(Destination) kgo.Hook
	// Unresolved reports that no client was created, because none of its bootstrap servers resolves.
	Unresolved(bootstrap string)
}

// ErrCannotConnect is the cause with which a [ConnectionObserver] cancels a command.
var ErrCannotConnect = errors.New("cannot connect with this address and these client settings")

// ConnectFailure returns [ErrCannotConnect] as a Failure if it has ended ctx, and otherwise nil.
func ConnectFailure(ctx context.Context) *Failure {
	if !errors.Is(context.Cause(ctx), ErrCannotConnect) {
		return nil
	}
	return AsFailure(ErrCannotConnect)
}
