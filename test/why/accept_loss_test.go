package why_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
)

func TestAcceptLossOnASingleNode(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1, "segment.ms=3600000")
		w.writeAged(5000, 3*day, 3*day, 3*day, 2*day, day, 0)
		w.whileStopped(func() {
			w.edit(w.file(0, layout.Log), flipMiddle)
			w.must(os.Remove(w.file(4, layout.Log)))
		})
		w.awaitResponse("topic="+w.topic, "tidemark cluster accept-loss")
		preview := "tidemark cluster accept-loss --topic orders --partition 0 --bootstrap-server " + w.address
		apply := regexp.MustCompile(`tidemark .* --offsets 1-1,4-4 --apply`).FindString(w.paste(preview))
		if apply == "" {
			t.Fatalf("preview: %s", w.paste(preview))
		}
		w.paste(apply)
		w.whileStopped(func() {})
		if got := w.paste(preview + " --offsets 0-5"); !strings.Contains(got, "knows of no lost offsets") {
			t.Errorf("afterwards: %s", got)
		}
	})
}
