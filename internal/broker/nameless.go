package broker

import (
	"path/filepath"

	"tidemark/internal/logdir"
	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
)

// nameDirectories finds the ids of log directories whose meta.properties is damaged or missing, beside others that have
// theirs: the metadata log knows the ids of all, and which partitions are in each.
func (b *Broker) nameDirectories() error {
	for _, d := range b.dirs.Directories() {
		if d.Nameless == nil {
			continue
		}
		home, err := filepath.Abs(b.config().MetadataLogDir)
		if err != nil {
			return err
		}
		// What cannot be read of it is told when it is opened.
		image, _ := quorum.ReadImage(b.opts.FS, home)
		id, err := b.idOf(d, image)
		if err != nil {
			return err
		}
		b.dirs.Name(d.Path, id)
	}
	return nil
}

// idOf is the id of a log directory by the partitions in it, or the only one that no other directory has. Where the
// metadata knows none it is new.
func (b *Broker) idOf(d logdir.Directory, image *metadata.Image) (metadata.UUID, error) {
	node := b.config().NodeID
	taken := map[metadata.UUID]bool{}
	for _, other := range b.dirs.Directories() {
		taken[other.ID] = true
	}
	found := map[metadata.UUID]int{} // folders of partitions that the metadata knows there
	if last := image.Broker(node); last != nil {
		for _, id := range last.LogDirs {
			found[id] = 0
		}
	}
	folders, err := b.dirs.Folders()
	if err != nil {
		return metadata.ZeroUUID, err
	}
	for _, f := range folders {
		topic := image.Topic(f.Partition.Topic)
		if topic == nil || filepath.Dir(f.Path) != d.Path {
			continue
		}
		if p := topic.Partition(f.Partition.Partition); p != nil {
			if id, ok := p.Directory(node); ok {
				found[id]++
			}
		}
	}
	best, most, equal := metadata.UUID(newID()), -1, false
	for id, n := range found {
		if id.Reserved() || taken[id] {
			continue
		}
		if equal = n == most; n > most {
			best, most = id, n
		}
	}
	if equal { // of several disks nothing tells which it is
		return newID(), nil
	}
	return best, nil
}
