package groups

import (
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/tidemarktest"
)

func TestBadDatetimeNamesTheAcceptedForm(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	if err := b.CreateTopic(t.Context(), "t", 1, nil); err != nil {
		t.Fatal(err)
	}
	for _, datetime := range []string{"2020-01-01T00:00:00", "yesterday"} {
		var errs strings.Builder
		line := "--bootstrap-server " + b.Addr() + " --reset-offsets --dry-run --group g --topic t --to-datetime " + datetime
		Tool.Run(t.Context(), &cli.Env{Stdout: t.Output(), Stderr: &errs, Now: time.Now}, strings.Fields(line))
		if !strings.Contains(errs.String(), "--to-datetime takes a time like") {
			t.Errorf("%s: no advice in:\n%s", datetime, &errs)
		}
	}
}
