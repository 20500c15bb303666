package quorum

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/metalog"
	"tidemark/internal/kafka"
)

// Fetch is a broker's request for the records from Offset on.
type Fetch struct {
	ReplicaID     int32 // -1 if the broker does not name itself
	DirectoryID   kafka.UUID
	LeaderEpoch   int32
	Offset        int64
	LastEpoch     int32 // of the record before Offset
	HighWatermark int64 // as the broker knows it
	MaxBytes      int32
	MaxWait       time.Duration
}

// Fetched is the answer to a [Fetch].
type Fetched = metalog.Fetched

// Follower is the position of a broker that copies the metadata log.
type Follower struct {
	ID                  int32
	DirectoryID         kafka.UUID
	EndOffset           int64
	FetchMs, CaughtUpMs int64 // -1: never
}

// followerLifetime is how long a follower stays listed after its last fetch, as in Kafka.
const followerLifetime = 5 * time.Minute

// Fetch reads the log, and waits if it has nothing new. It reads between commands, when every record is synced.
//
// Errors: *kerr.Error for a wrong epoch; ErrLostRecords; ErrFailed; ErrClosed; I/O errors.
func (l *Leader) Fetch(ctx context.Context, f Fetch) (Fetched, error) {
	got, err := l.fetchNow(f)
	if err != nil || f.Offset != got.HighWatermark || f.HighWatermark < got.HighWatermark ||
		got.Snapshot != nil || got.Diverging != nil {
		return got, err
	}
	ctx, cancel := context.WithTimeout(ctx, f.MaxWait)
	defer cancel()
	defer context.AfterFunc(l.serving, cancel)()
	if end, _ := l.end.Await(ctx, func(end int64) bool { return end > f.Offset }); end <= f.Offset {
		return got, nil
	}
	return l.fetchNow(f)
}

func (l *Leader) fetchNow(f Fetch) (Fetched, error) {
	<-l.turn
	defer l.turn.release()
	if l.failure != nil {
		return Fetched{}, l.failure
	}
	l.compared.Set(true)
	got := Fetched{StartOffset: l.log.Start().EndOffset, HighWatermark: l.log.EndOffset()}
	if got.Snapshot = l.snapshotFor(f); got.Snapshot == nil || f.Offset > got.StartOffset {
		got.Diverging = l.divergence(f)
	}
	if got.Diverging != nil { // a snapshot would replace the records that only the broker has
		got.Snapshot = nil
	}
	if err := cmp.Or(l.checkHistory(f, got), l.checkEpoch(f.LeaderEpoch)); err != nil {
		return Fetched{StartOffset: got.StartOffset, HighWatermark: -1}, err
	}
	if l.sent = got.HighWatermark; l.firstSent.IsZero() {
		l.firstSent = l.o.Clock()
	}
	if got.Snapshot != nil || got.Diverging != nil {
		return got, nil
	}
	if l.noteFollower(f); f.Offset == got.HighWatermark {
		return got, nil
	}
	var err error
	got.Batches, err = l.log.Batches(f.Offset, got.HighWatermark, min(max(int(f.MaxBytes), 1), fetchBytes))
	return got, err
}

func (l *Leader) checkEpoch(epoch int32) error {
	switch {
	case epoch < l.epoch:
		return kerr.FencedLeaderEpoch
	case epoch > l.epoch:
		return kerr.UnknownLeaderEpoch
	}
	return nil
}

// snapshotFor returns the newest snapshot if the broker has nothing yet, or if the log does not reach back to its end.
func (l *Leader) snapshotFor(f Fetch) *metalog.SnapshotID {
	list, start := l.log.Snapshots(), l.log.Start().EndOffset
	if len(list) == 0 || list[len(list)-1].EndOffset == 0 { // a snapshot at offset 0 comes from formatting
		return nil
	}
	oldest, newest := list[0], list[len(list)-1]
	if f.Offset == 0 || f.Offset < start || f.Offset == start && f.LastEpoch != oldest.Epoch ||
		f.LastEpoch < oldest.Epoch {
		return &newest
	}
	return nil
}

// divergence returns nil if the broker's log is a prefix of this one.
func (l *Leader) divergence(f Fetch) *metalog.SnapshotID {
	epoch, end := l.log.EpochEnd(min(f.LastEpoch, l.epoch))
	if f.Offset == 0 || epoch == f.LastEpoch && f.Offset <= end {
		return nil
	}
	return &metalog.SnapshotID{EndOffset: end, Epoch: epoch}
}

func (l *Leader) noteFollower(f Fetch) {
	if f.ReplicaID < 0 || f.ReplicaID == l.o.NodeID {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.o.Clock().UnixMilli()
	last, known := l.followers[f.ReplicaID]
	if !known {
		last.CaughtUpMs = -1
		l.forgetFollowers()
	}
	if f.Offset == l.log.EndOffset() {
		last.CaughtUpMs = now
	}
	l.followers[f.ReplicaID] = Follower{f.ReplicaID, f.DirectoryID, f.Offset, now, last.CaughtUpMs}
}

func (l *Leader) forgetFollowers() {
	limit := l.o.Clock().Add(-followerLifetime).UnixMilli()
	maps.DeleteFunc(l.followers, func(_ int32, f Follower) bool { return f.FetchMs < limit })
}

// Followers returns the brokers that have fetched recently, by id.
func (l *Leader) Followers() []Follower {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.forgetFollowers()
	return slices.SortedFunc(maps.Values(l.followers), func(a, b Follower) int { return cmp.Compare(a.ID, b.ID) })
}

// ReadSnapshot returns a piece of a snapshot and the size of its file. Errors: *kerr.Error, ErrFailed, ErrClosed, I/O
// errors.
func (l *Leader) ReadSnapshot(leaderEpoch int32, id metalog.SnapshotID, position int64, maxBytes int32) ([]byte, int64, error) {
	<-l.turn
	defer l.turn.release()
	if err := cmp.Or(l.failure, l.checkEpoch(leaderEpoch)); err != nil {
		return nil, 0, err
	}
	return l.log.ReadSnapshot(id, position, int(maxBytes))
}
