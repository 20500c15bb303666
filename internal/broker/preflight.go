package broker

import (
	"context"
	"errors"

	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/logdir"
)

// A start has two halves. The first one only reads the log directories, and holds every step that can refuse them or
// the settings. It judges by Broker.expected, the metadata as the start will find it. The second half begins with
// identify, and fails only if a disk or another node does. So whoever wrote a refused directory can still use it.

// preflight is the part of the first half that all roles share.
func (b *Broker) preflight(ctx context.Context) error {
	b.storeConfigs(b.expected)
	return runSteps(ctx, b.checkFolders, b.warnOfUsers, b.secureListeners)
}

func (b *Broker) checkFolders(context.Context) error {
	if b.controllerOnly() {
		return nil
	}
	return b.dirs.CheckFolders(func(tp kafka.TopicPartition, id kafka.UUID) logdir.Assignment {
		return b.assignment(b.expected, tp, id)
	})
}

// checkOwnership makes sure that the log directories belong to this node alone: the metadata log, if there is one,
// names it as the only voter, and no partition has a replica elsewhere.
func (b *Broker) checkOwnership(context.Context) error {
	if err := b.owned.CheckForSingleNode(); err != nil {
		return err
	}
	if err := b.previewMetadata(); err != nil {
		return err
	}
	if err := b.owned.CheckAlone(b.expected); err != nil {
		return err
	}
	if err := b.checkStoredGuards(b.expected); err != nil {
		return err
	}
	if err := b.owned.CheckStraysOfSingleNode(b.expected); err != nil {
		return err
	}
	return b.owned.FindLost(b.expected)
}

func (b *Broker) checkMemberDirectories(context.Context) error { return b.owned.CheckForMember() }

// previewMetadata replays the metadata log in memory. Without a log, it yields the first metadata of a new cluster.
func (b *Broker) previewMetadata() error {
	o, err := b.quorumOptions()
	if err != nil {
		return err
	}
	if b.expected, b.preview, err = quorum.Preview(o); err != nil {
		return b.owned.RefuseReplay(err)
	}
	return nil
}

// previewCluster fetches the metadata from the controllers into memory.
func (b *Broker) previewCluster(ctx context.Context) error {
	options, remote, err := b.observerOptions()
	if err != nil {
		return err
	}
	err = b.awaitController(ctx, func(ctx context.Context) (err error) {
		b.expected, err = quorum.PreviewCluster(ctx, options, remote)
		return err
	})
	if errors.Is(err, quorum.ErrVoter) {
		return b.owned.Refuse("a broker without the controller role cannot use them: %w", err)
	}
	return err
}
