package target

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Metadata holds the readable part of a node's metadata log.
type Metadata struct {
	LogDir   string // the log directory that holds the metadata log; "" when none was found
	Image    *metadata.Image
	Complete bool // the metadata log exists and was read without error

	node *config.Node // the broker's properties with the dynamic configs of Image

	topics sync.Map // caches the topicConfig of each topic, by name
}

// topicConfig is the result of [Settings.Topic].
type topicConfig struct {
	config commitlog.Config
	set    map[string]string
}

// Metadata returns the metadata of the node that owns a log directory. The result is cached.
func (s *Settings) Metadata(dir string) *Metadata {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stored[dir] == nil {
		s.stored[dir] = s.readMetadata(dir)
	}
	return s.stored[dir]
}

func (s *Settings) readMetadata(dir string) *Metadata {
	logDir, ambiguous := s.metadataDir(dir)
	if logDir == "" || ambiguous {
		return &Metadata{LogDir: logDir, Image: metadata.NewImage(), node: s.node}
	}
	image, err := metalog.ReadImage(s.fsys, logDir)
	return &Metadata{LogDir: logDir, Image: image, Complete: err == nil, node: s.NodeWith(image, logDir)}
}

// NodeWith returns the broker's configuration with the dynamic configs of the cluster, and of the broker that owns a
// log directory.
func (s *Settings) NodeWith(image *metadata.Image, logDir string) *config.Node {
	id := s.properties["node.id"]
	if m, err := checkpoint.ReadMetaProperties(s.fsys, filepath.Join(logDir, checkpoint.MetaPropertiesFile)); err == nil {
		id = strconv.Itoa(int(m.NodeID))
	}
	var own map[string]string
	if id != "" {
		own = image.Config(metadata.ConfigResource{Type: metadata.ResourceBroker, Name: id}).Map()
	}
	node, _ := s.node.WithDynamic(image.Config(metadata.ClusterConfigs).Map(), own) // the broker skips invalid ones too
	return node
}

// ForgetMetadata drops the cached metadata of a log directory.
func (s *Settings) ForgetMetadata(dir string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.stored, dir)
}

// AddSearchDirs adds log directories to search for the metadata log. A node keeps it in only one of its directories.
func (s *Settings) AddSearchDirs(dirs []string) { s.near = append(s.near, dirs...) }

// maxSiblings limits the sibling directories that are searched for the metadata log.
const maxSiblings = 1000

// metadataDir finds the log directory with the metadata log. It tries dir, then the directories that the user
// specified, then the siblings of dir. The second result is true if the siblings include a copy of dir, in which case
// the metadata log may belong to that copy.
func (s *Settings) metadataDir(dir string) (logDir string, ambiguous bool) {
	if HasMetadataLog(s.fsys, dir) {
		return dir, false
	}
	named := slices.Clone(s.near)
	for _, key := range []string{"metadata.log.dir", "log.dirs", "log.dir"} {
		for other := range strings.SplitSeq(s.properties[key], ",") {
			if other = strings.TrimSpace(other); other != "" {
				named = append(named, other)
			}
		}
	}
	own, err := checkpoint.ReadMetaProperties(s.fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile), named...)
	if err != nil {
		return "", false
	}
	if logDir, _ := s.metadataOf(own, dir, named); logDir != "" {
		return logDir, false
	}
	if own.DirectoryID == kafka.ZeroUUID { // before Kafka 3.7, nothing distinguishes a sibling from a copy
		return "", false
	}
	return s.metadataOf(own, dir, s.siblings(dir))
}

// siblings returns the directories that have the same parent as dir.
func (s *Settings) siblings(dir string) (out []string) {
	parent := filepath.Dir(Absolute(dir))
	entries, err := s.fsys.ReadDir(parent)
	if err != nil {
		return nil
	}
	for _, e := range entries[:min(len(entries), maxSiblings)] {
		if e.IsDir() || e.Type()&fs.ModeSymlink != 0 {
			out = append(out, filepath.Join(parent, e.Name()))
		}
	}
	return out
}

// metadataOf returns the candidate directory that belongs to the same node as dir and holds the metadata log. It also
// reports whether any candidate is a copy of dir.
func (s *Settings) metadataOf(own checkpoint.MetaProperties, dir string, others []string) (logDir string, copied bool) {
	for _, other := range others {
		m, err := checkpoint.ReadMetaProperties(s.fsys, filepath.Join(other, checkpoint.MetaPropertiesFile))
		switch {
		case err != nil || m.ClusterID != own.ClusterID || m.NodeID != own.NodeID:
		case m.DirectoryID == own.DirectoryID && own.DirectoryID != kafka.ZeroUUID:
			copied = copied || Absolute(other) != Absolute(dir)
		case logDir == "" && HasMetadataLog(s.fsys, other):
			logDir = other
		}
	}
	return logDir, copied
}

// HasMetadataLog reports whether a log directory has the directory of the metadata log.
func HasMetadataLog(fsys vfs.FS, dir string) bool {
	info, err := fsys.Stat(filepath.Join(dir, layout.MetadataDir))
	return err == nil && info.IsDir()
}

// ClusterImage returns the metadata of the node that owns a log directory. It is empty if none was found.
func (s *Settings) ClusterImage(logDir string) *metadata.Image {
	if logDir == "" {
		return metadata.NewImage()
	}
	return s.Metadata(logDir).Image
}
