package logdir

import (
	"bytes"
	"encoding/binary"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

func TestSyncedReplicasOfDataFormat5(t *testing.T) {
	disk := vfs.NewMem()
	m := openManager(t, testOptions(disk, &byHand{}, "/one"))
	writeFile(t, disk, "/one/"+layout.SyncedReplicasFile,
		[]byte(`{"brokerEpoch":7,"partitions":{"`+kafka.UUID{9}.String()+`":[0,2]}}`))
	if synced, survivors := m.SyncedReplicas(7), m.Survivors(7); len(synced) != 2 || len(survivors) != 0 {
		t.Errorf("synced: %v, survivors: %v", synced, survivors)
	}
}

func TestHarmlessTails(t *testing.T) {
	const page, from = vfs.MinPageBytes, 100
	for name, c := range map[string]struct {
		writtenTo, batchEnd, to int64
		preallocated, want      bool
	}{
		"interrupted write":                 {page, page + 50, page, false, true},
		"shortened file":                    {page + 1, page + 50, page + 1, false, false},
		"corrupt batch":                     {page, page, page, false, false},
		"zeros":                             {from, 0, page, false, false},
		"preallocated":                      {from, 0, 3*page + 1, true, true},
		"preallocated, interrupted write":   {page, page + 50, 3*page + 1, true, true},
		"preallocated, corrupt batch":       {page + 50, page + 50, 3 * page, true, false},
		"preallocated, corrupt small batch": {200, 200, 3 * page, true, false},
		"preallocated, corrupt length":      {200, 4 * page, 3 * page, true, false},
	} {
		disk := vfs.NewMem()
		if c.writtenTo > from {
			cut := make([]byte, c.to-from)
			copy(cut, bytes.Repeat([]byte{1}, int(c.writtenTo-from)))
			binary.BigEndian.PutUint32(cut[8:], uint32(c.batchEnd-from-12))
			writeFile(t, disk, "/cut", cut)
		}
		if got := (removedTail{from, c.to, c.preallocated}).isHarmless(disk, "/cut"); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
