package quorum

import (
	"errors"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/internal/metadata"
	"tidemark/record"
	"tidemark/vfs"
)

// readState reads quorum-state. It can set a malformed file aside, because the log also records the leader epochs and
// the voters.
func (q *Quorum) readState() (electionState, bool, error) {
	state, known, err := readState(q.o.FS, q.dir)
	if !errors.As(err, new(*checkpoint.MalformedError)) {
		return state, known, err
	}
	return electionState{}, false, q.setAside(filepath.Join(q.dir, stateFile), err)
}

// setAside renames an unusable file.
func (q *Quorum) setAside(name string, cause error) error {
	kept, err := vfs.SetAside(q.o.FS, name)
	if err == nil {
		q.o.Logger.Warn("a file of the metadata log cannot be used, and is done without", "file", name, "kept", kept,
			"error", cause)
	}
	return err
}

// bootstrap returns the first records of a new cluster. If the bootstrap file is damaged, it is replaced by a copy from
// another log directory, or else by Kafka's defaults.
func (q *Quorum) bootstrap() ([]metadata.Record, error) {
	records, err := readBootstrap(q.o.FS, q.o.LogDir)
	if !isDamage(err) {
		return records, err
	}
	name := filepath.Join(q.o.LogDir, BootstrapFile)
	if err := q.setAside(name, err); err != nil {
		return nil, err
	}
	for _, dir := range q.o.OtherDirs {
		data, err := vfs.ReadFile(q.o.FS, filepath.Join(dir, BootstrapFile))
		if err != nil {
			continue
		}
		if records, err = readBootstrap(q.o.FS, dir); err != nil {
			continue
		}
		if err := vfs.WriteFileAtomic(q.o.FS, name, data); err != nil && !vfs.IsFull(err) {
			return nil, err
		}
		return records, nil
	}
	if err := WriteBootstrap(q.o.FS, q.o.LogDir, q.o.Clock()); err != nil && !vfs.IsFull(err) {
		return nil, err
	}
	return readBootstrap(q.o.FS, q.o.LogDir)
}

func isDamage(err error) bool { return errors.As(err, new(*record.CorruptError)) }

// loadSnapshot returns the image of the newest snapshot, or an empty image, and the remaining snapshots. It sets a
// damaged snapshot aside if the previous snapshot and the log hold the same records.
//
// If the log ends before the snapshot, for example because its files were lost, it restarts at the snapshot's end.
func (q *Quorum) loadSnapshot(list []SnapshotID) (*metadata.Image, []SnapshotID, error) {
	for len(list) > 0 {
		id := list[len(list)-1]
		name := filepath.Join(q.dir, id.FileName())
		content, err := readSnapshot(q.o.FS, name)
		if isDamage(err) && q.holds(list) {
			if err := q.setAside(name, err); err != nil {
				return nil, nil, err
			}
			list = list[:len(list)-1]
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		epoch, _ := q.log.LatestEpoch()
		if id.Epoch > epoch || id.EndOffset > q.log.EndOffset() {
			if err := q.log.TruncateFully(id.EndOffset); err != nil {
				return nil, nil, err
			}
		}
		q.voters = content.voters
		return content.at(id), list, nil
	}
	return metadata.NewImage(), nil, nil
}

// logCoversNewest reports whether the log holds every record between the previous snapshot and the newest one.
func (q *Quorum) holds(list []SnapshotID) bool {
	from, last := int64(0), list[len(list)-1]
	if len(list) > 1 {
		from = list[len(list)-2].EndOffset
	}
	return q.log.StartOffset() <= from && last.EndOffset <= q.log.EndOffset()
}
