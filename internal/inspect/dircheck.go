package inspect

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/vfs"
)

// checkDir checks the files of a log directory itself.
func checkDir(fsys vfs.FS, dir string) (*dirState, []Finding, error) {
	c := &folderCheck{fs: fsys, target: Target{Dir: dir, Partition: -1}}
	c.finds.target = c.target
	s, err := readDirState(fsys, dir, func(file string, malformed *checkpoint.MalformedError) {
		if file == checkpoint.MetaPropertiesFile {
			c.add(Error, CheckpointBad, file, -1, malformed.Error(), notStarted, "none")
			return
		}
		c.add(Error, CheckpointBad, file, -1, malformed.Error(), "Kafka takes the whole log directory offline at its start",
			checkpointRepair)
	})
	if err != nil {
		return nil, nil, err
	}
	named, err := fileSize(fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile))
	if err != nil {
		return nil, nil, err
	}
	if named < 0 && s.ofNode(fsys) {
		c.add(Error, CheckpointBad, checkpoint.MetaPropertiesFile, -1,
			"there is no "+checkpoint.MetaPropertiesFile+" in the directory of a node", notStarted,
			"none: copy it from the original, it says whose directory this is")
	}
	if err := c.checkNames(); err != nil {
		return nil, nil, err
	}
	return s, c.finds.sorted(), nil
}

// ofNode reports whether files that only a node's directory has are there.
func (s *dirState) ofNode(fsys vfs.FS) bool {
	size, err := fileSize(fsys, filepath.Join(s.path, bootstrapFile))
	return hasMetadataLog(fsys, s.path) || err == nil && size >= 0
}

const notStarted = "the broker does not start"

// checkNames reports folders that are named as no partition: Kafka does not start over one.
func (c *folderCheck) checkNames() error {
	entries, err := c.fs.ReadDir(c.target.Dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if _, ok := parseFolder(e.Name()); ok || e.Name() == "remote-log-index-cache" || e.Name() == "lost+found" {
			continue
		}
		if folder, _ := isFolder(c.fs, c.target.Dir, e); !folder {
			continue
		}
		c.add(Error, FolderName, e.Name(), -1, "a folder that is not named as a partition (TOPIC-N)",
			"the broker does not start over this log directory", "none: move it away")
	}
	return c.checkBatches(bootstrapFile)
}

func startsAnew(offset int64) string {
	return fmt.Sprintf("the next start removes all segments and begins anew at %d", offset)
}

// checkOffsets compares a partition's lines of the checkpoints with the end of its log. The lines may be of another
// partition of the same name.
func (s *dirState) checkOffsets(t Target, end int64, ofAnother func() bool) []Finding {
	if t.Mark != "" {
		return nil
	}
	f := findings{target: t}
	add := func(file string, offset int64, what, breaks string) {
		f.add(Finding{
			Severity: Error, Kind: CheckpointLies, File: filepath.Join(t.LogDir, file), Pos: -1, Offset: offset,
			What: what, Breaks: breaks, Repair: fetchRecords, base: -1, missing: offset - end,
		})
	}
	start, known := s.start[t.key()], s.trace(t.key())
	switch {
	case known.end <= end:
	case ofAnother():
		if start > end {
			add(checkpoint.LogStartOffsetFile, start, fmt.Sprintf("the log ends at offset %d, and the line has it start at "+
				"%d: it is of an earlier topic of this name", end, start), startsAnew(start))
			f.list[0].Repair, f.list[0].missing = "none: take the line out of the file, and 1 off the number of lines in its "+
				"second one, before a broker starts here", 0
		}
	case start > end:
		add(checkpoint.LogStartOffsetFile, start, fmt.Sprintf("the log starts at %d, but ends at %d: %s", start, end,
			known.since(end)), startsAnew(start))
	default:
		add(known.file, known.end, fmt.Sprintf("the log ends at offset %d: %s", end, known.since(end)),
			"records that were stored are not in this copy; consumers that have read them get later ones of the same offsets")
	}
	return f.list
}
