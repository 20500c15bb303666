package quorum

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/layout"
	"tidemark/record"
)

// open loads the newest snapshot. The log after it waits until a controller reports how much of it is committed.
func (ob *Observer) open() (*fetcher, error) {
	if err := ob.refuseVoter(slices.Collect(maps.Keys(ob.remote.Voters)), "controller.quorum.voters"); err != nil {
		return nil, err
	}
	if err := ob.makeFolder(); err != nil {
		return nil, err
	}
	state, _, err := ob.readState()
	if err != nil {
		return nil, err
	}
	if err := ob.refuseVoter(state.Voters, layout.QuorumStateFile); err != nil {
		return nil, fmt.Errorf("%w\nif the node has left the quorum since then, move %s out of the log directory", err,
			ob.dir)
	}
	if err = ob.load(ob.o.Clean); isDamage(err) || errors.Is(err, errNoSnapshot) {
		ob.o.Logger.Warn("metadata log is damaged: setting its files aside and fetching it again", "dir", ob.dir,
			"error", err)
		if err = ob.discard(); err == nil {
			err = ob.load(false)
		}
	}
	if err != nil {
		return nil, err
	}
	last, err := ob.epochAtEnd()
	return &fetcher{Observer: ob, epoch: max(state.LeaderEpoch, last), lastEpoch: last, storedEpoch: -1,
		checkedEpoch: -1, highWatermark: -1}, err
}

// load checks the whole log, because damage can be repaired only before the first image is published.
func (ob *Observer) load(clean bool) error {
	list, err := listSnapshots(ob.o.FS, ob.dir)
	if err != nil {
		return err
	}
	// A snapshot at offset 0 comes from formatting the directory, so the cluster has not committed its records.
	list = slices.DeleteFunc(list, func(id SnapshotID) bool { return id.EndOffset == 0 })
	if ob.replayed, err = ob.openLog(list, clean); err != nil {
		return err
	}
	ob.committed = ob.replayed
	batches := sequence{next: ob.log.StartOffset()}
	if _, err = ob.readLog(batches.next, ob.log.EndOffset(), batches.add); err != nil {
		return err
	}
	ob.found = ob.replayAside()
	return nil
}

// replayAside returns the image of the whole log, committed or not, and leaves the loader at the snapshot. If a record
// cannot be replayed, the image is empty; the publisher reports that record if it is committed.
func (ob *Observer) replayAside() *metadata.Image {
	aside := journal{log: ob.log, loader: metadata.NewLoader(ob.loader.Publish().Image())}
	if _, err := aside.replayLog(ob.replayed, ob.log.EndOffset()); err != nil {
		return metadata.NewImage()
	}
	return aside.loader.Publish().Image()
}

// TakeFound returns the image that the log added up to when [Observe] opened it. It may hold records that were never
// committed. A second call returns nil.
func (ob *Observer) TakeFound() (found *metadata.Image) {
	found, ob.found = ob.found, nil
	return found
}

// sequence checks that batches follow each other without a gap.
type sequence struct {
	next    int64
	epoch   int32 // of the last batch
	control bool  // whether any batch holds control records
}

func (s *sequence) add(h record.Header, _ []byte) error {
	if h.BaseOffset != s.next || h.LeaderEpoch < s.epoch {
		return &record.CorruptError{Offset: s.next, Reason: "the next batch does not continue the log"}
	}
	s.next, s.epoch, s.control = h.NextOffset(), h.LeaderEpoch, s.control || h.IsControl()
	return nil
}

// epochAtEnd returns the leader epoch of the last record, which may exist only in a snapshot.
func (j *journal) epochAtEnd() (epoch int32, err error) {
	if n := len(j.snapshots.list); n > 0 {
		epoch = j.snapshots.list[n-1].Epoch
	}
	end := j.log.EndOffset()
	_, err = j.readLog(max(end-1, j.log.StartOffset()), end, func(h record.Header, _ []byte) error {
		epoch = h.LeaderEpoch
		return nil
	})
	return epoch, err
}

func (j *journal) abandon() error {
	log := j.log
	if j.log = nil; log == nil {
		return nil
	}
	return log.Abandon()
}

// discard gives the files of the log names that Kafka ignores; Kafka would not start beside a renamed folder. It begins
// with the newest file, so a crash leaves a prefix of the log.
func (j *journal) discard() error {
	if err := j.abandon(); err != nil {
		return err
	}
	entries, err := j.o.FS.ReadDir(j.dir)
	if err != nil {
		return err
	}
	for _, e := range slices.Backward(entries) {
		if name := e.Name(); name != layout.QuorumStateFile && !strings.HasPrefix(name, "cut-") {
			if err := j.o.FS.Rename(filepath.Join(j.dir, name), filepath.Join(j.dir, "cut-"+name+".old")); err != nil {
				return err
			}
		}
	}
	return j.o.FS.SyncDir(j.dir)
}
