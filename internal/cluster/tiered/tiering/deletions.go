package tiering

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
	"tidemark/vfs"
)

// topicDeletions remembers the tiered topics whose deletion this node has seen. A topic's absence from a metadata image
// does not prove a deletion, because the image may be old or come from a backup.
//
// Every broker records the deletion, because the leader may be down or never come back. The leader deletes the objects
// once its partition directory is gone. The other brokers follow one by one, and usually find nothing left.
type topicDeletions struct {
	mu      locks.Mutex
	o       *Options // nil until the file is read
	early   []func() // deletions seen before the file was read
	waiting map[tier.PartitionID]pendingDeletion
	dirty   bool
}

type pendingDeletion struct {
	notBefore int64 // earliest deletion time in Unix milliseconds; 0 on the partition's leader
	epoch     int32 // the partition's last leader epoch, or replica.NoEpoch before data format 6
}

// deletedTopics returns the topics that the changes delete and that may have remote segments.
func (m *Manager) deletedTopics(before *metadata.Image, changes []metadata.TopicChange) (out []*metadata.Topic) {
	for _, c := range changes {
		if c.After != nil || config.NeverTiered(c.Before.Name) {
			continue
		}
		// The config key is also present if tiering was turned off. The remote log metadata may not be loaded yet.
		_, tiered := before.Config(metadata.TopicConfigs(c.Before.Name)).Get("remote.storage.enable")
		tiered = tiered && hasMetadataTopic(before)
		for n := range c.Before.Partitions() {
			id := tier.PartitionID{Topic: c.Before.Name, TopicID: c.Before.ID, Partition: n}
			tiered = tiered || m.metadata.Table().Of(id).Len() > 0
		}
		if tiered {
			out = append(out, c.Before)
		}
	}
	return out
}

// open reads the file of pending deletions, and adds those that were seen before. Each line has the topic, its id, the
// partition and a value. A negative value is -1 minus the last leader epoch, and any other is notBefore.
func (d *topicDeletions) open(o Options) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := filepath.Join(o.Dir, layout.RemoteDeletionsFile)
	text, err := vfs.ReadFile(o.FS, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.o = &o
	d.waiting = map[tier.PartitionID]pendingDeletion{}
	for line := range strings.Lines(string(text)) {
		var id tier.PartitionID
		var topicID string
		var value int64
		if _, err = fmt.Sscanf(line, "%s %s %d %d\n", &id.Topic, &topicID, &id.Partition, &value); err == nil {
			id.TopicID, err = kafka.ParseUUID(topicID)
		}
		if err != nil {
			o.Logger.Warn("skipping a corrupt line: the objects of a deleted topic may stay, and \"tidemark log verify\" "+
				"finds them", "file", name, "error", err)
			continue
		}
		pending, found := d.waiting[id]
		if !found {
			pending.epoch = replica.NoEpoch
		}
		if value < 0 {
			pending.epoch = int32(-1 - value)
		} else {
			pending.notBefore = value
		}
		d.waiting[id] = pending
	}
	for _, note := range d.early {
		note()
	}
	d.early = nil
	d.save()
	return nil
}

// note durably records deleted topics. The image must be the last one that still contains them.
func (d *topicDeletions) note(topics []*metadata.Topic, image *metadata.Image) {
	if len(topics) == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.o == nil {
		d.early = append(d.early, func() { d.add(topics, image) })
		return
	}
	d.add(topics, image)
	d.save()
}

// add schedules the deletion of each partition. Its leader need not wait. Every other broker waits until the deleted
// directories have expired, and then for its turn: the replicas come first, and each turn lasts two task intervals. The
// caller holds mu.
func (d *topicDeletions) add(topics []*metadata.Topic, image *metadata.Image) {
	var brokers []int32
	for b := range image.Brokers() {
		brokers = append(brokers, b.ID)
	}
	kept := d.o.Clock().Add(d.o.KeepDeleted()).UnixMilli()
	step := 2 * d.o.Config().TaskInterval.Milliseconds()
	for _, t := range topics {
		for n, p := range t.Partitions() {
			notBefore := int64(0)
			if p.Leader != d.o.NodeID {
				turn := slices.Index(slices.Concat(p.Replicas, brokers, []int32{d.o.NodeID}), d.o.NodeID)
				notBefore = kept + int64(turn+1)*step
			}
			d.waiting[tier.PartitionID{Topic: t.Name, TopicID: t.ID, Partition: n}] = pendingDeletion{notBefore, p.LeaderEpoch}
		}
	}
	d.dirty = true
}

// save writes the file if it is out of date. After a failure, the next sweep tries again. The caller holds mu.
func (d *topicDeletions) save() {
	if !d.dirty {
		return
	}
	var text []byte
	for _, id := range slices.SortedFunc(maps.Keys(d.waiting), state.ComparePartitions) {
		if epoch := d.waiting[id].epoch; epoch != replica.NoEpoch {
			text = fmt.Appendf(text, "%s %s %d %d\n", id.Topic, id.TopicID, id.Partition, -1-epoch)
		}
		text = fmt.Appendf(text, "%s %s %d %d\n", id.Topic, id.TopicID, id.Partition, d.waiting[id].notBefore)
	}
	var err error
	name := filepath.Join(d.o.Dir, layout.RemoteDeletionsFile)
	if len(text) > 0 {
		err = vfs.WriteFileAtomic(d.o.FS, name, text)
	} else if err = d.o.FS.Remove(name); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = d.o.FS.SyncDir(d.o.Dir)
	}
	if d.dirty = err != nil; d.dirty {
		d.o.Logger.Warn("cannot record which deleted topics still have remote segments", "error", err)
	}
}

// due returns the partitions whose objects must be deleted now. It forgets those of topics that "log undelete" has
// restored. It reads the image under the lock, because in an older image a newly deleted topic would look restored.
func (d *topicDeletions) due(latestImage func() *metadata.Image) map[tier.PartitionID]bool {
	d.mu.Lock()
	image := latestImage()
	now := d.o.Clock().UnixMilli()
	due := map[tier.PartitionID]bool{}
	for id, pending := range d.waiting {
		if image.TopicByID(id.TopicID) != nil {
			delete(d.waiting, id)
			d.dirty = true
		} else if now >= pending.notBefore {
			due[id] = true
		}
	}
	d.save()
	d.mu.Unlock()
	maps.DeleteFunc(due, func(id tier.PartitionID, _ bool) bool {
		return d.o.LogDirs.Keeps(id.TopicID, kafka.TopicPartition{Topic: id.Topic, Partition: id.Partition})
	})
	return due
}

func (d *topicDeletions) lastEpoch(id tier.PartitionID) (epoch int32, found bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	pending, found := d.waiting[id]
	return pending.epoch, found
}

// done forgets a partition. The next sweep updates the file.
func (d *topicDeletions) done(id tier.PartitionID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.waiting, id)
	d.dirty = true
}

func (d *topicDeletions) list() []tier.PartitionID {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.waiting))
}
