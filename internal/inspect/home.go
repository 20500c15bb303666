package inspect

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
	"tidemark/vfs"
)

// storedMetadata is the content of the metadata log of a node, as far as it can be read.
type storedMetadata struct {
	home  string // the log directory that holds the metadata log; "" when none was found
	image *metadata.Image
	whole bool // there is a metadata log, and all of it was read
	past  *history
}

// metadata reads the metadata log of the node that a log directory belongs to, once.
func (s *Settings) metadata(dir string) *storedMetadata {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored[dir] == nil {
		s.stored[dir] = s.readMetadata(dir)
	}
	return s.stored[dir]
}

func (s *Settings) readMetadata(dir string) *storedMetadata {
	home, another := s.home(dir)
	if home == "" || another {
		return &storedMetadata{home: home, image: metadata.NewImage()}
	}
	image, err := quorum.ReadImage(s.fsys, home)
	return &storedMetadata{home: home, image: image, whole: err == nil}
}

// history returns how the topics in the metadata log of a log directory came about.
func (s *Settings) history(dir string) *history {
	m := s.metadata(dir)
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.past == nil && m.home == "" {
		m.past = new(history)
	} else if m.past == nil {
		m.past = readHistory(s.fsys, filepath.Join(m.home, metadataFolder))
	}
	return m.past
}

// readAgain has the metadata log of a log directory read anew when it is asked for next.
func (s *Settings) readAgain(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.stored, dir)
}

// Near names log directories that may be of one node. The metadata log lies in one of them and describes all.
func (s *Settings) Near(dirs []string) { s.near = append(s.near, dirs...) }

// mostNeighbours bounds the folders beside a log directory that are looked at.
const mostNeighbours = 1000

// home finds the log directory with the metadata log: the one asked for, another that was named, or one beside it.
// another says that the one beside it may be of another time: there is a second copy of the directory asked for.
func (s *Settings) home(dir string) (home string, another bool) {
	if hasMetadataLog(s.fsys, dir) {
		return dir, false
	}
	own, err := checkpoint.ReadMetaProperties(s.fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile))
	if err != nil || own.DirectoryID == [16]byte{} {
		return "", false
	}
	named := slices.Clone(s.near)
	for _, key := range []string{"metadata.log.dir", "log.dirs", "log.dir"} {
		for other := range strings.SplitSeq(s.properties[key], ",") {
			if other = strings.TrimSpace(other); other != "" {
				named = append(named, other)
			}
		}
	}
	if home, _ := s.metadataOf(own, dir, named); home != "" {
		return home, false
	}
	return s.metadataOf(own, dir, s.neighbours(dir))
}

// neighbours are the folders beside a log directory.
func (s *Settings) neighbours(dir string) (out []string) {
	around := filepath.Dir(absolute(dir))
	entries, err := s.fsys.ReadDir(around)
	if err != nil {
		return nil
	}
	for _, e := range entries[:min(len(entries), mostNeighbours)] {
		if e.IsDir() || e.Type()&fs.ModeSymlink != 0 {
			out = append(out, filepath.Join(around, e.Name()))
		}
	}
	return out
}

// metadataOf finds, among directories, the log directory of the same node that holds the metadata log, and whether one
// is another copy of dir.
func (s *Settings) metadataOf(own checkpoint.MetaProperties, dir string, others []string) (home string, copied bool) {
	for _, other := range others {
		m, err := checkpoint.ReadMetaProperties(s.fsys, filepath.Join(other, checkpoint.MetaPropertiesFile))
		switch {
		case err != nil || m.ClusterID != own.ClusterID || m.NodeID != own.NodeID:
		case m.DirectoryID == own.DirectoryID:
			copied = copied || absolute(other) != absolute(dir)
		case home == "" && hasMetadataLog(s.fsys, other):
			home = other
		}
	}
	return home, copied
}

func hasMetadataLog(fsys vfs.FS, dir string) bool {
	info, err := fsys.Stat(filepath.Join(dir, metadataFolder))
	return err == nil && info.IsDir()
}
