package logdir

import (
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
)

// Keeps reports whether the node still has a folder of a partition, be it in use or a -delete folder that "tidemark log
// undelete" could restore. The remote segments of a deleted topic must stay that long. Before Load is done and after
// Close it answers true. It reads small files, so the caller holds no lock.
func (s *Set) Keeps(topicID kafka.UUID, tp kafka.TopicPartition) bool {
	folders, sure := s.foldersOf(tp)
	for _, folder := range folders {
		id, err := checkpoint.ReadPartitionMetadata(s.opts.FS, filepath.Join(folder, checkpoint.PartitionMetadataFile))
		if err == nil && id == topicID {
			return true
		}
	}
	now, _ := s.foldersOf(tp)
	return !sure || renamed(folders, now)
}

// renamed reports whether a folder has appeared, as when one is renamed while its topic id is read.
func renamed(before, now []string) bool {
	return slices.ContainsFunc(now, func(folder string) bool { return !slices.Contains(before, folder) })
}

// foldersOf lists the folders in use and the -delete folders that have the name of a partition. sure is false if the
// set cannot know them all.
func (s *Set) foldersOf(tp kafka.TopicPartition) (folders []string, sure bool) {
	s.moves.mu.Lock() // a deletion holds it while its folder is in neither list
	defer s.moves.mu.Unlock()
	s.mu.RLock()
	if e := s.logs[tp]; e != nil {
		folders = append(folders, e.log.Dir())
	}
	sure = s.loaded && !s.closed
	s.mu.RUnlock()
	s.kept.mu.Lock()
	defer s.kept.mu.Unlock()
	for _, f := range s.kept.all() {
		if f.tp == tp {
			folders = append(folders, f.path)
		}
	}
	return folders, sure
}
