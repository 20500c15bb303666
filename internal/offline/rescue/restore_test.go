package rescue

import (
	"crypto/rand"
	"testing"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

func TestInterruptedRestore(t *testing.T) {
	g := tiertest.CopyGolden(t)
	to := RestoreOptions{Store: g.Open(t), StoreSettings: g.Settings, To: "/new/node", Random: rand.Reader,
		Confirm: func() error { return nil }, Wanted: func(t catalog.Topic) bool { return t.Name == "orders" }}
	to.Server.Values = g.Properties
	run := func(d disk, o Options) (*Summary, error) { return Restore(t.Context(), o, to) }
	interrupt(t, disk{vfs.NewMem(), []string{to.To}, "1"}, run, func(d disk) {
		entries, _ := d.fs.ReadDir(to.To)
		if _, err := d.fs.Stat(to.To + "/" + unfinishedPrefix + "restore"); err != nil && layout.IsLogDir(entries) {
			d.verify(t) // nothing keeps a broker out, so it must be complete
		}
	}, func(d disk) { d.verify(t) })
}
