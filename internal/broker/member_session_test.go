package broker

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/loggers"
	"tidemark/test/proc"
	"tidemark/vfs"
)

// A broker whose image no longer changes must not keep serving while it waits for an answer that cannot come.
func TestHeartbeatsEndWithTheObserver(t *testing.T) {
	silent := slog.New(slog.DiscardHandler)
	b := &Broker{member: newMember(), loggers: loggers.New(silent, nil), log: silent, epoch: -1,
		fds: budget.NewDescriptors(vfs.Descriptors(), silent),
		opts: Options{FS: vfs.OS(), ClusterID: "4L6g3nShT-eMCtK--X86sw",
			Properties: memberProperties(t, fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0]))}}
	defer func() { _ = b.abort() }()
	err := runSteps(t.Context(), b.configure, b.openDirectories, b.findControllers, b.observe,
		func(context.Context) error { return b.quorum.Close() })
	if err != nil {
		t.Fatal(err)
	}
	b.member.loops.Go(b.sendHeartbeats)
	ctx, cancel := context.WithTimeout(t.Context(), leaveTimeout)
	defer cancel()
	select {
	case <-b.member.released:
	case <-ctx.Done():
		t.Error("the heartbeats continue")
	}
}
