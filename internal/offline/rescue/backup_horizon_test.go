package rescue

import (
	"slices"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestRestoreClearsDeleteHorizons(t *testing.T) {
	now := mark()
	log := func(horizons bool) []byte {
		batch := func(offset int64, horizon, marker bool, key string, value []byte) []byte {
			o := record.DefaultBuilderOptions()
			o.BaseOffset, o.LeaderEpoch, o.HasDeleteHorizon, o.DeleteHorizon = offset, 0, horizon, now+5000
			if marker {
				o.Control, o.Transactional, o.ProducerID, o.ProducerEpoch = true, true, 7, 0
			}
			b := record.NewBuilder(o)
			check(t, b.Append(now, []byte(key), value, nil))
			return b.Bytes()
		}
		return slices.Concat(batch(0, false, false, "deleted", []byte("v")), batch(1, horizons, false, "deleted", nil),
			batch(2, horizons, true, "\x00\x00\x00\x00", make([]byte, 6)), batch(3, false, false, "kept", []byte("v")))
	}
	d := newDisk()
	dir := backup.Dir{FS: d.fs, Path: "/backup"}
	w := must.Value(dir.OpenWriter("source", time.Now))
	c := w.Copy(kafka.TopicPartition{Topic: "users"})
	must.Succeed(t, c.Restart(kafka.UUID{1}, 0), c.Append(log(true)), w.Add(&backup.Point{TimeMs: now,
		Topics: []*backup.Topic{{Name: "users", ID: kafka.UUID{1}, Replicas: 1,
			Partitions: []*backup.Partition{{End: 4, PlainEnd: 4}}}}}), w.Close())

	d.restored(t, BackupOptions{From: dir, To: "/new", NodeID: 1, Brokers: map[int32]string{1: ""},
		Controllers: []int32{1}})

	same(t, "segment", log(false), must.Value(vfs.ReadFile(d.fs, "/new/users-0/00000000000000000000.log")))
}
