package quorum

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/vfs"
)

// ErrLostRecords means that a broker has metadata that the controller lacks.
var ErrLostRecords = errors.New("the controller's metadata is older than a broker's")

// checkHistory recognizes a controller that runs on an old backup or on a new disk. A sole voter sends only synced
// records, so no broker can have others. Kafka would make the broker drop them, and with them the newer topics and
// in-sync sets.
//
// At the start, this stops the controller. Once other brokers have followed it for a session, only that broker is kept
// out. The caller holds the turn.
func (l *Leader) checkHistory(f Fetch, got Fetched) error {
	reusedEpoch := f.LastEpoch == l.epoch && f.Offset > l.sent
	if got.Diverging == nil && !reusedEpoch || f.DirectoryID == kafka.ZeroUUID { // brokers name their directory
		return nil
	}
	who := fmt.Sprintf("the broker with directory.id %v", f.DirectoryID)
	for b := range l.Image().Brokers() {
		if b.ID == f.ReplicaID || slices.Contains(b.LogDirs, f.DirectoryID) {
			who = fmt.Sprintf("broker %d", b.ID)
		}
	}
	finding := fmt.Sprintf("%s has records up to offset %d, of epoch %d, that are not in %s", who, f.Offset-1,
		f.LastEpoch, l.log.Dir())
	err := fmt.Errorf("%w: %s", ErrLostRecords, finding)
	switch now := l.o.Clock(); {
	case l.firstSent.IsZero() || now.Sub(l.firstSent) < l.sessionTimeout:
		l.halt(errors.Join(l.outdated(finding), vfs.WriteFileAtomic(l.o.FS, l.outdatedFile(), []byte(finding))))
	case now.Sub(l.warned) >= warningInterval:
		l.warned = now
		l.o.Logger.Error("a broker cannot follow this controller: stop it, and move its "+folder+" away", "error", err)
	}
	return err
}

// outdatedFile keeps the finding that stopped the controller. A service manager restarts it at once, and the next run
// could not see that this one has reused the offsets and the epoch of the broker's records.
func (q *Quorum) outdatedFile() string { return filepath.Join(q.log.Dir(), "outdated") }

func (q *Quorum) outdated(finding string) error {
	return fmt.Errorf("%w: %s\nreplace that whole folder with a copy of the broker's %s, and start again\n"+
		"if the broker's copy is the wrong one, stop the broker, move its copy away, and delete %s",
		ErrLostRecords, finding, folder, q.outdatedFile())
}

// refuseOutdated repeats the finding of an earlier run.
func (q *Quorum) refuseOutdated() error {
	if !q.o.Shared {
		return nil
	}
	finding, err := vfs.ReadFile(q.o.FS, q.outdatedFile())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return q.outdated(string(finding))
}

// awaitComparison gives a running broker the time to fetch, and so checkHistory its chance, before the first answer on
// which a broker acts without reading the log.
func (l *Leader) awaitComparison(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, 2*maxBackoff)
	defer cancel()
	if _, err := l.compared.Await(limited, func(done bool) bool { return done }); err != nil && ctx.Err() == nil {
		l.compared.Set(true)
	}
}
