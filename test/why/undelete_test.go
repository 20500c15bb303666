package why_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/eventually"
)

func TestRecreatedTopicAdvisesUndelete(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.start("tidemark.deleted.topics.keep.ms=86400000")
		w.create(1)
		w.write(ago(0), 5, 10)
		w.commit(5)
		w.done(w.admin.DeleteTopic(w.Context(), w.topic))
		w.create(1)
		begins := func(r *why.Report, want string) error {
			for _, f := range r.Findings {
				if f.Cause == "recreated-topic" && strings.HasPrefix(f.Advice, want) {
					return nil
				}
			}
			return fmt.Errorf("no advice begins with %q in %+v", want, r)
		}
		want := "Stop the broker while the deleted topic's records are still on the disk; a running broker soon removes " +
			"them. This previews their recovery, and --apply performs it:\n" +
			"  tidemark log undelete --replace --topic orders " + w.dir + "\n"
		eventually.NoError(w, func() error { return begins(w.askBroker(), want) })
		w.node.Stop(w)
		w.must(begins(w.askDirectory(), want))

		deleted, err := filepath.Glob(w.dir + "/*-delete")
		w.must(err)
		w.must(os.RemoveAll(deleted[0]))
		w.must(begins(w.askDirectory(), "Stop the consumers"))
	})
}
