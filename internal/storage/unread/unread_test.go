package unread_test

import (
	"errors"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/unread"
	"tidemark/record"
	"tidemark/test/tiertest"
	"tidemark/vfs"
)

type copies commitlog.Copied

func (c copies) Copied(commitlog.History) (commitlog.Copied, error) { return commitlog.Copied(c), nil }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The group that is furthest behind needs its lag in seconds most.
func TestUnreadRecordInRemoteStorage(t *testing.T) {
	fsys := vfs.NewMem()
	must(t, errors.Join(fsys.MkdirAll("/t-0", 0o755), fsys.MkdirAll("/store", 0o755)))
	o := commitlog.Options{FS: fsys, Dir: "/t-0", Topic: "t", TopicID: kafka.UUID{1}, Config: commitlog.DefaultConfig()}
	o.Config.RemoteStorageEnable, o.Config.MessageTimestampAfterMaxMs = true, 1<<62
	log, err := commitlog.Open(o)
	must(t, err)
	b := record.NewBuilder(record.DefaultBuilderOptions())
	must(t, errors.Join(b.Append(1000, nil, nil, nil), b.Append(9000, nil, nil, nil)))
	_, err = log.AppendAsLeader(b.Bytes(), commitlog.AppendOptions{})
	must(t, errors.Join(err, log.Roll(), log.Close()))

	store := tiertest.Open(t, bucket.Folder(fsys, "/store"), tier.Settings{ChunkBytes: 4096, CacheBytes: 16 << 20})
	o.Tier = copies{Segments: tiertest.Remotes(store, tiertest.Upload(t, fsys, "/t-0", store)), Highest: 1}
	tiertest.DropLocal(t, fsys, "/t-0", 2)
	log, err = commitlog.Open(o)
	must(t, err)
	got, err := unread.Next(t.Context(), &log.Reader, 1, 2, nil)
	must(t, errors.Join(err, log.Close()))
	if want := (unread.Record{Offset: 1, Found: true, Timestamp: 9000}); got != want || log.LocalStartOffset() != 2 {
		t.Errorf("got %+v, want %+v; the local log starts at %d", got, want, log.LocalStartOffset())
	}
}
