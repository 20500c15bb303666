package broker

import (
	"context"
	"errors"
	"fmt"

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

// previewMetadata replays the metadata log in memory. Without a log, it yields the first metadata of a new cluster.
func (b *Broker) previewMetadata(home logdir.Directory) error {
	o, err := b.quorumOptions(home)
	if err != nil {
		return err
	}
	b.expected, b.preview, err = quorum.Preview(o)
	if errors.Is(err, quorum.ErrNotSoleVoter) {
		return b.refuse("%w\n%s%s", err, severalControllers, joinAdvice)
	}
	if err != nil {
		return b.refuse("%w", err)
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
		return b.refuse("a broker without the controller role cannot use them: %w", err)
	}
	return err
}

// withdraw removes the lock files and the empty directories of a start that has ended in its first half.
func (b *Broker) withdraw() error {
	var errs []error
	for _, dirs := range []*logdir.Set{b.metadataDir, b.dirs} {
		if dirs != nil {
			errs = append(errs, dirs.Withdraw())
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("unlock log directories: %w", err)
	}
	return nil
}
