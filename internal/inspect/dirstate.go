package inspect

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/checkpoint"
	"tidemark/vfs"
)

// dirState holds the content of the files of a log directory itself.
type dirState struct {
	path     string
	clean    bool                       // .kafka_cleanshutdown is there
	node     *checkpoint.MetaProperties // whose directory it is; nil: no node's, or not known
	recovery checkpoint.Offsets
	start    checkpoint.Offsets
	high     checkpoint.Offsets
	cleaner  checkpoint.Offsets
	// cleanerKnown says that there is a checkpoint of the cleaner: what it does not name was never compacted.
	cleanerKnown bool
}

// offsetFiles are the offset checkpoints. The one that knows the end of a log best comes first.
func (s *dirState) offsetFiles() []offsetFile {
	return []offsetFile{
		{checkpoint.RecoveryPointFile, &s.recovery}, {checkpoint.HighWatermarkFile, &s.high},
		{checkpoint.LogStartOffsetFile, &s.start}, {checkpoint.CleanerOffsetFile, &s.cleaner},
	}
}

type offsetFile struct {
	name  string
	lines *checkpoint.Offsets
}

// readDirState reads the files of a log directory itself. It passes each malformed one to a function, and
// goes on as if that one were empty.
func readDirState(fsys vfs.FS, dir string, malformed func(file string, err *checkpoint.MalformedError)) (*dirState,
	error) {
	s := &dirState{path: dir}
	if _, err := fsys.Stat(filepath.Join(dir, checkpoint.CleanShutdownFile)); err == nil {
		s.clean = true
	}
	for _, f := range s.offsetFiles() {
		lines, err := readOffsets(fsys, dir, f.name)
		var bad *checkpoint.MalformedError
		switch {
		case errors.As(err, &bad):
			malformed(f.name, bad)
		case err != nil:
			return nil, err
		}
		*f.lines = lines
	}
	if size, err := fileSize(fsys, filepath.Join(dir, checkpoint.CleanerOffsetFile)); err == nil {
		s.cleanerKnown = size >= 0 && s.cleaner != nil
	}
	node, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile))
	var bad *checkpoint.MalformedError
	switch {
	case errors.As(err, &bad):
		malformed(checkpoint.MetaPropertiesFile, bad)
	case err == nil:
		s.node = &node
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return s, nil
}

// trace shows how far the log of a partition went.
type trace struct {
	file string // that shows it; "": none does
	end  int64  // records below this offset were there
}

// trace finds what the checkpoints say of a partition. Of several the one that saw the log at its longest counts.
func (s *dirState) trace(tp checkpoint.TopicPartition) (t trace) {
	for _, f := range s.offsetFiles() {
		if offset, ok := (*f.lines)[tp]; ok && (t.file == "" || offset > t.end) {
			t = trace{f.name, offset}
		}
	}
	return t
}
