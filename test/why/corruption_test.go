package why_test

import (
	"path/filepath"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// The results lead from a group without a coordinator to the repair, after which the group has its last offset.
func TestCorruptOffsetsLeadToTheRepair(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.write(ago(0), 5, 10)
		for offset := range int64(3) {
			w.commit(offset + 1)
		}
		folder := filepath.Join(w.dir, kafka.OffsetsTopic+"-0")
		w.whileStopped(func() { w.edit(filepath.Join(folder, layout.FileName(0, layout.Log)), flipMiddle) })

		w.awaitResponse("group="+w.group, "run again with --topic "+kafka.OffsetsTopic)
		w.awaitResponse("topic="+kafka.OffsetsTopic, "No group that is stored in __consumer_offsets-0")
		w.awaitResponse("topic="+kafka.OffsetsTopic, "tidemark log verify "+folder)
		w.awaitResponse("topic="+kafka.OffsetsTopic, "tidemark cluster accept-loss")

		w.whileStopped(func() { w.repair(folder) })
		w.awaitCoordinator()
		offsets, err := w.admin.FetchOffsets(w.Context(), w.group)
		if got, _ := offsets.Lookup(w.topic, 0); err != nil || got.At != 3 {
			t.Errorf("after the repair, the offset is %d, %v", got.At, err)
		}
	})
}

func (w *fixture) repair(path string) {
	settings, err := target.NewSettings(vfs.OS(), w.config, nil)
	w.must(err)
	targets, err := target.Resolve(vfs.OS(), []string{path})
	w.must(err)
	w.done(repair.Run(w.Context(), vfs.OS(), targets, repair.Options{Settings: settings, Apply: true}))
}
