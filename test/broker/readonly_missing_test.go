package broker_test

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
)

func TestReadOnlyNamesWhatItDoesNotServe(t *testing.T) {
	t.Parallel()
	g := tiertest.CopyGolden(t)
	inBucket := must.Value(filepath.Glob(filepath.Join(g.Root, "kafka", "click-events-*", "0")))
	for _, folder := range []string{inBucket[0], g.Dir + "/click-events-1", g.Dir + "/orders-0"} {
		if err := os.RemoveAll(folder); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		path       string
		properties map[string]string
		want       []string
	}{
		{g.Dir, map[string]string{}, []string{`topic=click-events missing=1 found="1 of 2 partitions"`,
			`none of their partitions was found" topics=`, `not served" offsets="click-events-0 from `}},
		{g.Root, g.Properties, []string{`none of their records" topic=click-events missing=0`, "orders-0 from "}},
	} {
		var logged bytes.Buffer
		c.properties["listeners"], c.properties["tidemark.admin.listener"] = "PLAINTEXT://127.0.0.1:0", ""
		brokertest.Stop(t, must.Value(brokertest.TryStart(t,
			broker.Options{ReadOnly: []string{c.path}, Properties: c.properties,
				Logger: slog.New(slog.NewTextHandler(&logged, nil))})))
		for _, want := range c.want {
			if !strings.Contains(logged.String(), want) {
				t.Errorf("want %s in\n%s", want, &logged)
			}
		}
	}
}
