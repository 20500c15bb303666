package quorum

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/vfs"
)

// fetchSnapshot replaces the log with a snapshot of the controller. After a retriable error, the next Fetch names a
// snapshot again and the download restarts.
func (f *fetcher) fetchSnapshot(id SnapshotID) error {
	switch {
	case id.Epoch < 0 || id.Epoch > f.epoch || id.EndOffset <= 0:
		return f.failed(errOtherAnswer)
	case id.EndOffset <= f.committed: // needs no lock, because only this goroutine changes it
		return f.otherHistory(id.EndOffset)
	}
	part := filepath.Join(f.dir, id.FileName()+".part")
	file, err := f.o.FS.OpenFile(part, os.O_RDWR|os.O_CREATE|os.O_EXCL, snapshotMode(part))
	if err != nil {
		return err
	}
	var content *snapshotContent
	if err = errors.Join(f.download(id, file), file.Close()); err == nil {
		content, err = readSnapshot(f.o.FS, part)
	}
	if isDamage(err) {
		err = f.failed(err)
	}
	if err != nil {
		return cmp.Or(f.o.FS.Remove(part), err)
	}
	f.lastEpoch, f.checkedEpoch = id.Epoch, -1
	return f.install(id, part, content)
}

func (f *fetcher) download(id SnapshotID, file vfs.File) error {
	for position := int64(0); ; {
		p, err := f.fetchPiece(id, position)
		if err != nil {
			return err
		}
		if p.Position != position || len(p.Bytes) == 0 || (SnapshotID{p.SnapshotID.EndOffset, p.SnapshotID.Epoch}) != id {
			return f.failed(errOtherAnswer)
		}
		if _, err := file.WriteAt(p.Bytes, position); err != nil {
			return err
		}
		if position += int64(len(p.Bytes)); position >= p.Size {
			return file.Sync()
		}
	}
}

func (f *fetcher) fetchPiece(id SnapshotID, position int64) (*kmsg.FetchSnapshotResponseTopicPartition, error) {
	p := kmsg.FetchSnapshotRequestTopicPartition{CurrentLeaderEpoch: f.epoch, Position: position}
	p.SnapshotID.EndOffset, p.SnapshotID.Epoch = id.EndOffset, id.Epoch
	resp, err := f.conn.Request(f.life, &kmsg.FetchSnapshotRequest{
		ClusterID: &f.remote.ClusterID, ReplicaID: f.replicaID(), MaxBytes: fetchBytes,
		Topics: []kmsg.FetchSnapshotRequestTopic{
			{Topic: kafka.MetadataTopic, Partitions: []kmsg.FetchSnapshotRequestTopicPartition{p}}},
	})
	if err != nil {
		return nil, retriable{err}
	}
	answer := resp.(*kmsg.FetchSnapshotResponse)
	if err := f.refusal(answer.ErrorCode); err != nil {
		return nil, err
	}
	if len(answer.Topics) != 1 || len(answer.Topics[0].Partitions) != 1 {
		return nil, f.failed(errOtherAnswer)
	}
	piece := &answer.Topics[0].Partitions[0]
	return piece, f.refusal(piece.ErrorCode)
}

// install restarts the log and the loader at a downloaded snapshot. It first drops the uncommitted records, so that
// after a crash the log ends before the snapshot, and loadSnapshot finishes the job.
func (ob *Observer) install(id SnapshotID, part string, content *snapshotContent) error {
	<-ob.turn
	defer ob.turn.release()
	if err := ob.log.TruncateTo(ob.committed); err != nil {
		return err
	}
	if err := ob.log.Flush(); err != nil {
		return err
	}
	name := filepath.Join(ob.dir, id.FileName())
	if err := ob.o.FS.Rename(part, name); err != nil {
		return err
	}
	if err := ob.o.FS.SyncDir(ob.dir); err != nil {
		return err
	}
	if err := ob.restartAt(id, append(ob.snapshots.list, id)); err != nil {
		return err
	}
	ob.o.Logger.Info("metadata snapshot fetched", "file", name, "partitions", content.image.NumPartitions())
	ob.loader, ob.voters = metadata.NewLoader(content.at(id)), content.voters
	ob.replayed, ob.committed, ob.reloaded = id.EndOffset, id.EndOffset, true
	return nil
}

// restartAt empties the log, and removes the snapshots of the list that are older than id.
func (j *journal) restartAt(id SnapshotID, list []SnapshotID) error {
	if err := j.log.TruncateFully(id.EndOffset); err != nil {
		return err
	}
	list, err := j.dropOldSnapshots(list)
	j.snapshots = snapshotState{list: list, takenAt: j.o.Clock()}
	return err
}
