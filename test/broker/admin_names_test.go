package broker_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

func TestNamesNeedTheTokenWithAnAuthorizer(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), map[string]string{"authorizer.class.name": config.StandardAuthorizer,
		"super.users": "User:ANONYMOUS", "offsets.topic.num.partitions": "1"})
	client := brokertest.Client(t, b)
	must.Value(kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "a"))
	brokertest.ProduceAged(t, client, 2, 1)
	brokertest.CommitOffset(t, client, "billing", 0)
	var samples brokertest.Samples
	eventually.True(t, "the total lag", func() bool {
		samples = brokertest.Scrape(t, b)
		return samples["lag_records"] == 2
	})
	samples.Check(t, brokertest.Samples{"partitions": 2, `metrics_omitted_series{detail="group"}`: 3})
	for series := range samples {
		if strings.Contains(series, "topic=") || strings.Contains(series, "group=") {
			t.Errorf("%s is shown without a token", series)
		}
	}
	for path, status := range map[string]int{"/live": http.StatusOK, "/ready": http.StatusOK,
		"/why": http.StatusForbidden, "/debug/pprof/heap": http.StatusForbidden} {
		wantPage(t, b, path, "", status)
	}
}
