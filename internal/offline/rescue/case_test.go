package rescue

import (
	"errors"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/casefold"
)

func TestCopiesDoNotMergeTopicsThatDifferInCase(t *testing.T) {
	d := newDisk()
	d.serve(t, startTidemark, func(c *client) {
		for _, topic := range []string{"orders", "Orders"} {
			c.create(topic, 1)
			c.produce(topic, 0, "ann")
		}
	})
	b, folded := d.backUp(t), d.on(casefold.Wrap(d.fs))
	for name, run := range map[string]tool{"restore": fromBackup(b),
		"as-of": asOf(AsOfOptions{TimeMs: mark(), To: "/c"})} {
		if _, err := run(folded, folded.options(t)); !errors.Is(err, layout.ErrCaseCollision) {
			t.Errorf("%s: got error %v, want a collision", name, err)
		}
	}
}

func TestUndeleteOfTopicsThatDifferInCase(t *testing.T) {
	d := newDisk()
	d.fs = casefold.Wrap(d.fs)
	d.serve(t, startTidemark, func(c *client) {
		for _, topic := range []string{"orders", "Orders"} {
			c.create(topic, 1)
			c.produce(topic, 0, "ann")
			c.delete(topic)
		}
	})
	for range 2 { // the second run finds the topic that the first one has restored
		d.warns(t, undelete(UndeleteOptions{}), "name-taken")
	}
	d.view(t)
}
