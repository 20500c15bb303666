package logdir

import (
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
