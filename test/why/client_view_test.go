package why_test

import (
	"strings"
	"testing"
	"time"

	"tidemark/test/harness/connecttest"
)

func TestClientSeesAGroupWithoutCommits(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.put(0, "k", "v", time.Hour)
		w.join(nil)
		text := connecttest.Why(t, w.network, nil, w.address).Output
		if !strings.Contains(text, `"cause":"no-offset","severity":"note"`) {
			t.Error(text)
		}
	})
}

func TestOldTimestampsDoNotMakeAnIdleGroupStuck(t *testing.T) {
	for _, waiting := range []bool{false, true} {
		simulate(t, true, func(t *testing.T, w *fixture) {
			w.create(1)
			w.put(0, "k", "v", time.Hour)
			w.commitAs(w.join(nil), 1, -1)
			want := ""
			if waiting {
				w.put(0, "k", "v", time.Hour)
				want = "stuck-offset"
			}
			time.AfterFunc(9*time.Second, func() { w.put(0, "k", "v", time.Hour) })
			connecttest.Why(t, w.network, nil, w.address+" --for 10s").Want(t, want)
		})
	}
}
