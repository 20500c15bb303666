package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// StoredGroups is the content of one partition of __consumer_offsets.
type StoredGroups struct {
	Groups     []group.Status
	LastMs     int64  // the time of the newest record, or 0
	Corruption string // describes the first part that was skipped, if any
}

// ReadGroups replays a partition of __consumer_offsets as a coordinator does. Its memory grows with the number of
// members and offsets. progress, if not nil, receives the bytes read. Errors come from the disk.
func ReadGroups(fsys vfs.FS, t target.Target, settings *target.Settings, progress func(int64)) (*StoredGroups, error) {
	groups, image := new(StoredGroups), settings.ClusterImage(t.LogDir)
	cfg := group.Config{RetentionMs: settings.OffsetsRetention().Milliseconds()}
	m := group.New(group.Options{Config: func() group.Config { return cfg },
		ConsumerConfig: func(string) group.ConsumerConfig { return group.ConsumerConfig{} },
		StreamsConfig:  func(string) group.StreamsConfig { return group.StreamsConfig{} },
		Image:          func() *metadata.Image { return image }}, replayHost{groups})
	warn := func(text string) {
		if groups.Corruption == "" {
			groups.Corruption = text
		}
	}
	o := CatOptions{Control: true, Warn: warn, Progress: progress}
	err := Cat(fsys, t, commitlog.DefaultConfig(), o, func(r Record) error {
		groups.LastMs = max(groups.LastMs, r.Timestamp)
		if err := replayGroupRecord(m, r); err != nil && !errors.Is(err, stored.ErrUnknownRecord) {
			warn(fmt.Sprintf("offset %d: %v", r.Offset, err))
		}
		return nil
	})
	groups.Groups = m.Statuses()
	return groups, err
}

func replayGroupRecord(m *group.StateMachine, r Record) error {
	if r.Control != "" {
		_, message, err := record.ParseControl(r.Key, r.Value)
		if end, ok := message.(record.EndTxn); ok {
			m.ReplayMarker(r.ProducerID, end.Commit)
		}
		return err
	}
	replayed := group.ReplayedRecord{Offset: r.Offset, TimestampMs: r.Timestamp, ProducerID: -1,
		Key: r.Key, Value: r.Value}
	if r.Transactional {
		replayed.ProducerID = r.ProducerID
	}
	return m.Replay(replayed)
}

// replayHost runs a group state machine with the record timestamps as its clock, without timers.
type replayHost struct{ groups *StoredGroups }

func (h replayHost) NowMs() int64         { return h.groups.LastMs }
func (replayHost) SetTimer(string, int64) {}
func (replayHost) StopTimer(string)       {}

// EachTransactionState calls visit for each readable record in a partition of __transaction_state, oldest first. It
// continues after corruption, and then returns an error for the first corrupt part.
func EachTransactionState(fsys vfs.FS, t target.Target, visit func(id string, v txn.Value)) error {
	var corruption error
	o := CatOptions{Warn: func(text string) { corruption = cmp.Or(corruption, errors.New(text)) }}
	err := Cat(fsys, t, commitlog.DefaultConfig(), o, func(r Record) error {
		id, keyErr := txn.DecodeKey(r.Key)
		if v, err := txn.DecodeValue(r.Value); keyErr == nil && err == nil {
			visit(id, v)
		}
		return nil
	})
	return cmp.Or(err, corruption)
}

// WithSiblings returns the live partitions among the targets and in their log directories.
func WithSiblings(fsys vfs.FS, targets []target.Target) ([]target.Target, error) {
	var paths []string
	for _, t := range targets {
		if path := cmp.Or(t.LogDir, t.Dir); !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	all, err := target.Resolve(fsys, paths)
	return slices.DeleteFunc(all, func(t target.Target) bool { return t.State != layout.Live || t.IsMetadata() }), err
}
