package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Glob returns the node's files that match a pattern. Only the last element of the pattern may have wildcards.
func (n *Node) Glob(pattern string) (paths []string) {
	dir := filepath.Dir(pattern)
	entries, _ := n.FS.ReadDir(dir) // a missing directory has no matches
	for _, e := range entries {
		if matches, _ := filepath.Match(filepath.Base(pattern), e.Name()); matches {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// Exists reports whether the node has a file or directory.
func (n *Node) Exists(path string) bool {
	_, err := n.FS.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// PartitionFiles returns the files of a replica that match a pattern, in whichever log directory it is.
func (n *Node) PartitionFiles(topic string, partition int32, pattern string) (paths []string) {
	for _, dir := range n.Dirs() {
		paths = append(paths, n.Glob(fmt.Sprintf("%s/%s-%d/%s", dir, topic, partition, pattern))...)
	}
	return paths
}

// SegmentFiles returns the .log files of a replica in their order.
func (n *Node) SegmentFiles(topic string, partition int32) []string {
	return n.PartitionFiles(topic, partition, "[0-9]*.log")
}

// BackUp copies a directory of the node, and returns the function that restores it.
func (n *Node) BackUp(t testing.TB, dir string) (restore func()) {
	t.Helper()
	saved := vfs.NewMem()
	must.Succeed(t, CopyTree(saved, dir, n.FS, dir))
	return func() { must.Succeed(t, errors.Join(n.FS.RemoveAll(dir), CopyTree(n.FS, dir, saved, dir))) }
}

// syncDisk keeps a simulated power loss from undoing what the test has done to the node's files.
func (n *Node) syncDisk() {
	if disk, simulated := n.FS.(*vfs.Mem); simulated {
		disk.SyncAll()
	}
}

// CopyTree copies a file or a directory from one file system to another.
func CopyTree(dst vfs.FS, to string, src vfs.FS, from string) error {
	info, err := src.Stat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		content, err := vfs.ReadFile(src, from)
		return errors.Join(err, dst.MkdirAll(filepath.Dir(to), 0o700), vfs.ReplaceFile(dst, to, content))
	}
	entries, err := src.ReadDir(from)
	err = errors.Join(err, dst.MkdirAll(to, 0o700))
	for _, e := range entries {
		err = errors.Join(err, CopyTree(dst, filepath.Join(to, e.Name()), src, filepath.Join(from, e.Name())))
	}
	return err
}

// MetadataFile returns the path of a file in the directory of the metadata log.
func (n *Node) MetadataFile(name string) string {
	return filepath.Join(cmp.Or(n.Settings["metadata.log.dir"], n.Dir()), layout.MetadataDir, name)
}

// Identity returns the node's meta.properties.
func (n *Node) Identity(t *testing.T) checkpoint.MetaProperties {
	t.Helper()
	identity, err := checkpoint.ReadMetaProperties(n.FS, filepath.Join(n.Dir(), layout.MetaPropertiesFile))
	must.Succeed(t, err)
	return identity
}

// StoredImage returns the metadata on the node's disk, committed or not.
func (n *Node) StoredImage(t testing.TB) (image *metadata.Image) {
	Retry(t, "the metadata of "+n.String(), func(context.Context) (err error) {
		image, err = metalog.ReadImage(n.FS, n.Dir())
		return err
	})
	return image
}

// StoresTopic reports whether a node's metadata log has a topic, committed or not.
func (n *Node) StoresTopic(topic string) bool {
	image, _ := metalog.ReadImage(n.FS, n.Dir()) // the node may be writing; the image ends before that point
	return image != nil && image.Topic(topic) != nil
}

// RemoveSegments removes .log files with their indexes.
func (n *Node) RemoveSegments(logs []string) (err error) {
	for _, log := range logs {
		for _, file := range n.Glob(strings.TrimSuffix(log, "log") + "*") {
			err = errors.Join(err, n.FS.Remove(file))
		}
	}
	return err
}
