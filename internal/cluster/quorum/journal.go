package quorum

import (
	"path/filepath"
	"slices"
	"sync/atomic"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
)

// journal holds the metadata log, its snapshots, and the image that they add up to.
type journal struct {
	o         Options
	dir       string
	sharedLog atomic.Pointer[commitlog.Log]  // log, for readers that do not hold the turn
	image     atomic.Pointer[metadata.Image] // published

	subscribers []*subscriber // guarded by the lock that is passed to subscribe

	turn      lock // guards the fields below
	log       *commitlog.Log
	loader    *metadata.Loader
	voters    voters
	failure   error // ErrFailed or ErrClosed, wrapped
	snapshots snapshotState
}

// lock is a mutex that a context can interrupt: a goroutine receives the token, and sends it back when it is done.
type lock chan struct{}

func newLock() lock {
	l := make(lock, 1)
	l.release()
	return l
}

func (l lock) release() { l <- struct{}{} }

func newJournal(o Options) journal {
	return journal{o: o.withDefaults(), dir: filepath.Join(o.LogDir, folder), turn: newLock()}
}

func (j *journal) makeFolder() error {
	if err := j.o.FS.MkdirAll(j.dir, 0o755); err != nil {
		return err
	}
	return j.o.FS.SyncDir(j.o.LogDir)
}

func (j *journal) setLog(log *commitlog.Log) {
	j.log = log
	j.sharedLog.Store(log)
}

// Image returns the newest image. It never blocks.
func (j *journal) Image() *metadata.Image { return j.image.Load() }

// EndOffset returns the offset of the next record.
func (j *journal) EndOffset() int64 { return j.sharedLog.Load().EndOffset() }

type subscriber struct {
	f func(*metadata.Delta, *metadata.Image)
}

// subscribe adds a subscriber. The journal's driver must hold the same lock while it stores an image and calls notify.
func (j *journal) subscribe(publishing lock, f func(*metadata.Delta, *metadata.Image)) (cancel func()) {
	<-publishing
	defer publishing.release()
	s := &subscriber{f}
	j.subscribers = append(j.subscribers, s)
	f(metadata.FullDelta(j.Image()), j.Image())
	return func() {
		<-publishing
		defer publishing.release()
		j.subscribers = slices.DeleteFunc(j.subscribers, func(o *subscriber) bool { return o == s })
	}
}

func (j *journal) notify(d *metadata.Delta) {
	for _, s := range j.subscribers {
		s.f(d, j.Image())
	}
}
