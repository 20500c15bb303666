package segment

import (
	"io"
	"io/fs"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index/keyindex"
	"tidemark/internal/storage/index/summary"
	"tidemark/vfs"
)

// loadedKeyIndex is an open key index that matches its log.
type loadedKeyIndex struct {
	*keyindex.Index
	file vfs.File
	size int64
}

// readKeyIndex closes the file if it fails. check compares the index's fingerprint with the log.
func readKeyIndex(file vfs.File, bytesRead *int64, check func(summary.Fingerprint) error) (loadedKeyIndex, error) {
	k := loadedKeyIndex{file: file}
	info, err := k.file.Stat()
	if err == nil {
		k.size = info.Size()
		k.Index, err = keyindex.Open(countingReader{k.file, bytesRead}, k.size)
	}
	if err == nil {
		err = check(k.Fingerprint())
	}
	if err != nil {
		_ = k.file.Close() // nothing was written
	}
	return k, err
}

func (s localSegment) loadKeyIndex(bytesRead *int64) (loadedKeyIndex, error) {
	f, err := s.env.Files.FS().Open(s.KeyIndexFile().path())
	if err != nil {
		return loadedKeyIndex{}, err
	}
	return readKeyIndex(f, bytesRead, func(stored summary.Fingerprint) error { return matchFingerprint(s, stored) })
}

func (s *RemoteSegment) loadKeyIndex(bytesRead *int64) (loadedKeyIndex, error) {
	f, err := s.open(layout.KeyIndex)
	if err != nil {
		return loadedKeyIndex{}, err
	}
	if f.Size() == 0 {
		return loadedKeyIndex{}, fs.ErrNotExist
	}
	return readKeyIndex(prefetchingFile{f}, bytesRead, s.checkFingerprint)
}

// prefetchingFile announces each read, so that adjacent reads do not trigger read-ahead.
type prefetchingFile struct{ *storedFile }

func (f prefetchingFile) ReadAt(p []byte, pos int64) (int, error) {
	if err := f.file.Prefetch(pos, pos+int64(len(p))); err != nil {
		return 0, storeFailure(err)
	}
	return f.storedFile.ReadAt(p, pos)
}

// checkFingerprint sends no request. The objects of a remote segment never change, and [RemoteFiles] returns only a key
// index that was uploaded with this log.
func (s *RemoteSegment) checkFingerprint(stored summary.Fingerprint) error {
	if stored.BaseOffset != s.base || stored.SizeBytes != s.meta.SizeBytes {
		return errOutdated
	}
	return nil
}

// OpenKeyIndex returns the content of the key index after verifying all of it, or false if the segment has none that is
// intact and current. The content is readable until the caller closes the file, even if the segment is deleted.
func (s *Segment) OpenKeyIndex() (content *io.SectionReader, file io.Closer, ok bool) {
	k, err := s.backend.loadKeyIndex(new(int64))
	if err == nil {
		if err = k.Verify(); err == nil {
			return io.NewSectionReader(k.file, 0, k.size), k.file, true
		}
		_ = k.file.Close() // nothing was written
	}
	return nil, nil, false
}

// LacksKeyIndex reports whether a segment in a directory has batches, but no intact and current key index. It reads the
// whole index.
func (s *Segment) LacksKeyIndex() (bool, error) {
	size, err := s.Size()
	return err == nil && size > 0 && s.names.owned() && !s.HasKeyIndex(true), err
}

// HasKeyIndex reports whether the segment has a key index that matches its log. With verify, it reads the whole index.
func (s *Segment) HasKeyIndex(verify bool) bool {
	s.LoadMetadata() // so that the fingerprint need not open the log
	k, err := s.backend.loadKeyIndex(new(int64))
	if err != nil {
		return false
	}
	defer k.file.Close()
	return !verify || k.Verify() == nil
}
