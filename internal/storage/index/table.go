package index

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/disk/filecache"
)

// Options configures an index.
type Options struct {
	Files        *filecache.Cache
	Pages        *Cache  // may be nil
	Name         string  // path
	BaseOffset   int64   // base offset of the segment
	MaxSizeBytes int64   // segment.index.bytes; the transaction index has no limit
	ReadOnly     bool    // using a missing file returns fs.ErrNotExist instead of creating it
	MustExist    bool    // a read returns fs.ErrNotExist for a missing file, but a write creates it
	Remote       *Remote // nil for a local file
}

// keys holds the fields by which the entries of an index are sorted. Every entry has an offset. Only the offset index
// sets pos, and only the time index sets timestamp.
type keys struct{ offset, pos, timestamp int64 }

func offsetOf(k keys) int64    { return k.offset }
func posOf(k keys) int64       { return k.pos }
func timestampOf(k keys) int64 { return k.timestamp }

// keyDecoder returns the keys of the entry at the start of b.
type keyDecoder func(b []byte, baseOffset int64) keys

// table is an array of entries in a file. All three indexes are built on it.
type table struct {
	o           Options
	entrySize   int64
	decodeKeys  keyDecoder
	perPage     int64 // the number of entries in a page
	preallocate bool  // create the file at full size on first use; otherwise the first append creates it
	file        *filecache.File
	// before and after are sentinels for the entries -1 and n. Their keys only serve estimates, and may be Unknown.
	before, after keys

	wmu      locks.Mutex // held by writers
	buffered entryBuffer // guarded by wmu

	mu   locks.Mutex // guards st and sums
	st   state
	sums checksums
}

// state describes a table at one moment. Appends never change existing entries, so a reader's copy stays valid as long
// as the generation is the same.
type state struct {
	loaded     bool
	synced     bool   // the file has not changed since the last Sync began
	generation uint64 // changes when entries are removed; 0 if there is no file
	n          int64  // number of entries
	sizeBytes  int64  // file size
	last       keys   // the last entry; set only if n > 0 and the file is local
}

func (t *table) init(o Options, entrySize int64, decodeKeys keyDecoder, preallocate bool) {
	flag := os.O_RDWR
	if o.ReadOnly {
		flag = os.O_RDONLY
	}
	if o.Remote != nil && o.Pages == nil {
		o.Pages = NewCache(remoteCacheBytes)
	}
	t.o = o
	t.entrySize = entrySize
	t.perPage = pageBytes / entrySize
	t.preallocate = preallocate
	t.file = o.Files.File(o.Name, flag)
	t.decodeKeys = decodeKeys
}

// Name returns the current path.
func (t *table) Name() string { return t.file.Name() }

// Rename renames the file. If the file does not exist yet, it will be created under the new name.
func (t *table) Rename(newName string) error {
	t.wmu.Lock()
	defer t.wmu.Unlock()
	err := t.file.Rename(newName)
	if errors.Is(err, fs.ErrNotExist) {
		t.file.SetName(newName)
		return nil
	}
	return err
}

// RenameExisting is like Rename, but fails if the file is missing. Use it to replace another index, whose file would
// otherwise be taken for this one.
func (t *table) RenameExisting(newName string) error {
	t.wmu.Lock()
	defer t.wmu.Unlock()
	return t.file.Rename(newName)
}

// SetName updates the path after the caller has renamed the file or its directory.
func (t *table) SetName(newName string) { t.file.SetName(newName) }

// Remove deletes the file if it exists. A later use starts with an empty index.
func (t *table) Remove() error {
	t.wmu.Lock()
	defer t.wmu.Unlock()
	t.buffered = entryBuffer{}
	t.shrinkTo(state{}, checksums{})
	cerr := t.file.Close()
	err := t.o.Files.FS().Remove(t.Name())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return cerr
}

// Close closes the descriptor without trimming the file. The index stays usable.
func (t *table) Close() error { return t.file.Close() }

// Retire makes all further I/O return cause. Call it before another file takes the name of the index, which would
// otherwise reopen that file and read it with the old entry count.
func (t *table) Retire(cause error) { t.file.Retire(cause) }

// Bytes returns the encoded entries.
func (t *table) Bytes() (data []byte, err error) {
	err = t.read(func(s state) (err error) {
		data = nil
		if s.n > 0 {
			data, err = t.readPages(nil, s, 0, s.n)
		}
		return err
	})
	return data, err
}

// Len returns the number of entries.
func (t *table) Len() (int, error) {
	s, err := t.load()
	return int(s.n), err
}

// Sync makes the file durable. It first creates a missing offset or time index, as Kafka's flush of a segment does.
// It skips the sync if nothing has changed since the last call, so calls must not overlap.
func (t *table) Sync() error {
	s, err := t.loadOrCreate(true)
	if err != nil {
		return err
	}
	if !t.preallocate && s.generation == 0 {
		return nil // a transaction index without a file
	}
	if t.swapSynced(true) {
		return nil
	}
	if err = t.file.Sync(); err != nil {
		t.swapSynced(false)
	}
	return err
}

// BeginSync announces a sync of the whole file system; see [filecache.File.BeginSync].
func (t *table) BeginSync() (succeeded func()) { return t.file.BeginSync() }

func (t *table) swapSynced(synced bool) (was bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	was = t.st.synced
	t.st.synced = synced
	return was
}

func (t *table) snapshot() state {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.st
}

// setState publishes a new state and marks the file as not synced. It must be called after every change to the file.
func (t *table) setState(s state) {
	s.synced = false
	t.mu.Lock()
	defer t.mu.Unlock()
	t.st = s
}

// shrinkTo is like setState, after entries were removed.
func (t *table) shrinkTo(s state, sums checksums) {
	s.synced = false
	t.mu.Lock()
	defer t.mu.Unlock()
	t.st = s
	t.sums = sums
}

// load returns the state. The first call reads it from the disk.
func (t *table) load() (state, error) {
	if s := t.snapshot(); s.loaded {
		return s, nil
	}
	return t.loadOrCreate(!t.o.MustExist)
}

// loadOrCreate is like load, and creates a missing file only if create is set.
//
// It reads without wmu, so that a slow read delays no writer. A writer loads the state before it changes the file, so
// the result is current if there is still no state afterwards.
func (t *table) loadOrCreate(create bool) (state, error) {
	if s := t.snapshot(); s.loaded {
		return s, nil
	}
	s, err := t.openExisting()
	t.wmu.Lock()
	defer t.wmu.Unlock()
	if current := t.snapshot(); current.loaded {
		return current, nil
	}
	return t.finishLoad(s, err, create)
}

// loadLocked is like load, for a writer that holds wmu.
func (t *table) loadLocked() (state, error) {
	if s := t.snapshot(); s.loaded {
		return s, nil
	}
	s, err := t.openExisting()
	return t.finishLoad(s, err, true)
}

// finishLoad publishes the result of openExisting. The caller holds wmu.
func (t *table) finishLoad(s state, err error, create bool) (state, error) {
	if errors.Is(err, fs.ErrNotExist) && create && !t.o.ReadOnly {
		s, err = t.create()
	}
	if err != nil {
		return s, fmt.Errorf("open index: %w", err)
	}
	s.loaded = true
	t.setState(s)
	return s, nil
}

func (t *table) create() (state, error) {
	if !t.preallocate {
		return state{}, nil // generation 0: no file
	}
	t.file.CreateOnNextUse()
	if err := t.file.Truncate(t.fullSize()); err != nil {
		return state{}, err
	}
	return state{generation: t.o.Pages.NewGeneration(), sizeBytes: t.fullSize()}, nil
}

// openExisting reads the state from the file. It assumes that the file is full of entries, because the format stores no
// count. It ignores a torn last entry.
func (t *table) openExisting() (state, error) {
	size, err := t.file.Size()
	if err != nil {
		return state{}, err
	}
	s := state{generation: t.o.Pages.NewGeneration(), n: size / t.entrySize, sizeBytes: size}
	if s.n == 0 || t.o.Remote != nil {
		return s, nil
	}
	last, err := t.at(s, s.n-1)
	s.last = last
	return s, err
}

// fullSize rounds the size limit down to whole entries.
func (t *table) fullSize() int64 { return t.o.MaxSizeBytes / t.entrySize * t.entrySize }

func (t *table) capacity(s state) int64 { return s.sizeBytes / t.entrySize }

// at reads entry i of a state, 0 ≤ i < s.n, through the cache.
func (t *table) at(s state, i int64) (keys, error) { return t.reader(s).at(i) }

// reader reads entries of one state. It remembers the last page, so neighboring entries cost one cache access.
type reader struct {
	t    *table
	s    state
	page int64 // number of the page in data
	data []byte
}

func (t *table) reader(s state) *reader { return &reader{t: t, s: s} }

// at reads the keys of entry i, 0 ≤ i < s.n.
func (r *reader) at(i int64) (keys, error) {
	b, err := r.bytesAt(i)
	if err != nil {
		return keys{}, err
	}
	return r.t.decode(b), nil
}

// bytesAt returns bytes that start with entry i, 0 ≤ i < s.n.
func (r *reader) bytesAt(i int64) (b []byte, err error) {
	size := r.t.entrySize
	from := (i - r.page*r.t.perPage) * size
	if from < 0 || int64(len(r.data)) < from+size {
		r.page = i / r.t.perPage
		from = i % r.t.perPage * size
		if r.data, err = r.t.page(r.s, r.page, from+size); err != nil {
			return nil, err
		}
	}
	return r.data[from:], nil
}

func (t *table) decode(b []byte) keys { return t.decodeKeys(b, t.o.BaseOffset) }

// page returns at least the first need bytes of a page. It reads only the entries of s from the file, so that
// preallocated zeros never enter the cache.
func (t *table) page(s state, page, need int64) ([]byte, error) {
	key := pageKey{s.generation, page}
	if data, ok := t.o.Pages.get(key, int(need)); ok {
		return data, nil
	}
	data, err := t.readPages(nil, s, page, 1)
	if err != nil {
		return nil, err
	}
	t.o.Pages.put(key, data)
	return data, nil
}

// readFull fills p, and returns a *CorruptError if the file is too short.
func (t *table) readFull(p []byte, off int64) error {
	n, err := t.file.ReadAt(p, off)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		return &CorruptError{Name: t.Name(), Entry: (off + int64(n)) / t.entrySize, Kind: Torn,
			Reason: fmt.Sprintf("the file ends at byte %d, before its last entry", off+int64(n))}
	}
	return fmt.Errorf("read index: %w", err)
}

// read calls fn with a copy of the state, and repeats the call if entries were removed meanwhile.
func (t *table) read(fn func(s state) error) error {
	for {
		s, err := t.load()
		if err != nil {
			return err
		}
		err = fn(s)
		if t.snapshot().generation == s.generation {
			return err
		}
	}
}

func (t *table) entryAt(i int) (e keys, err error) {
	err = t.read(func(s state) error {
		if i < 0 || int64(i) >= s.n {
			return fmt.Errorf("read entry %d of index %s: it has only %d entries", i, t.Name(), s.n)
		}
		var err error
		e, err = t.at(s, int64(i))
		return err
	})
	return e, err
}

// keep drops all but the first n entries. The file keeps its size.
func (t *table) keep(s state, n int64) (err error) {
	if n >= s.n {
		return nil
	}
	var last keys
	var sums checksums
	if n > 0 {
		r := t.reader(s)
		if last, err = r.at(n - 1); err != nil {
			return err
		}
		// The checksums of the earlier pages stay valid. That of the new last page must cover only the kept entries.
		pos := r.page * t.pageSize()
		sums = t.Savepoint().sums.before(r.page, t.pageSize())
		sums.extend(r.data[:n*t.entrySize-pos], pos, t.pageSize())
	}
	s.generation = t.o.Pages.NewGeneration()
	s.n = n
	s.last = last
	t.shrinkTo(s, sums)
	return nil
}

// resize sets the file's size, never below its entries.
func (t *table) resize(s state, size int64) error {
	size = max(size, s.n*t.entrySize)
	if size == s.sizeBytes {
		return nil
	}
	if err := t.file.Truncate(size); err != nil {
		return fmt.Errorf("resize index: %w", err)
	}
	s.sizeBytes = size
	t.setState(s)
	return nil
}

// write calls fn with the current state while holding the write lock. It first writes the buffered entries.
func (t *table) write(fn func(s state) error) error {
	t.wmu.Lock()
	defer t.wmu.Unlock()
	if err := t.writeBufferedLocked(); err != nil {
		return err
	}
	s, err := t.loadLocked()
	if err != nil {
		return err
	}
	return fn(s)
}

// preallocatedTable is a table whose file is larger than its entries while the segment is active.
type preallocatedTable struct{ table }

// Grow extends the file to its full size, for a segment that becomes active.
func (t *preallocatedTable) Grow() error {
	return t.write(func(s state) error { return t.resize(s, t.fullSize()) })
}

// Trim truncates the file to its entries, for a segment that becomes inactive.
func (t *preallocatedTable) Trim() error {
	return t.write(func(s state) error { return t.resize(s, 0) })
}

// Truncate drops the entries at or above offset.
func (t *preallocatedTable) Truncate(offset int64) error {
	return t.write(func(s state) error {
		n, err := t.countBelow(s, offset)
		if err != nil {
			return err
		}
		return t.keep(s, n)
	})
}

// Reset starts a rebuild: it replaces the content of the file with zeros of full size, without reading it.
func (t *preallocatedTable) Reset() error {
	t.wmu.Lock()
	defer t.wmu.Unlock()
	s, err := t.emptyLocked()
	if err != nil {
		return err
	}
	return t.resize(s, t.fullSize())
}

// emptyLocked creates or truncates the file. The caller holds wmu.
func (t *preallocatedTable) emptyLocked() (state, error) {
	t.buffered = entryBuffer{}
	t.file.CreateOnNextUse()
	if err := t.file.Truncate(0); err != nil {
		return state{}, fmt.Errorf("reset index: %w", err)
	}
	s := state{loaded: true, generation: t.o.Pages.NewGeneration()}
	t.shrinkTo(s, checksums{})
	return s, nil
}

// copyFrom replaces the content of the file with the entries of another index, which must not change meanwhile.
func (t *preallocatedTable) copyFrom(source *table) error {
	data, err := source.Bytes()
	if err != nil {
		return err
	}
	t.wmu.Lock()
	defer t.wmu.Unlock()
	if _, err := t.emptyLocked(); err != nil {
		return err
	}
	t.buffered = entryBuffer{data: data, last: source.snapshot().last}
	return t.writeBufferedLocked()
}

// CanHold reports whether an offset lies at most 2^31-1 above the base offset.
func (t *preallocatedTable) CanHold(offset int64) bool { return fitsInt32(offset - t.o.BaseOffset) }

func fitsInt32(rel int64) bool { return rel >= 0 && rel <= 1<<31-1 }
