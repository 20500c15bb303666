package why_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLagIncludesUnsubscribedTopics(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.write(ago(time.Hour), 10, 10)
		w.commit(3)
		w.topic = "invoices"
		w.create(1)
		w.commitAs(w.join(nil), 0, -1)
		w.question.Group, w.question.Topics = w.group, []string{"orders"}
		r := w.askBroker()
		for _, want := range []string{", and lags by 7 records", "Apart from that, it is caught up",
			"no longer subscribed; lags by 7 records"} {
			if !strings.Contains(fmt.Sprint(r.States), want) || len(r.Findings) > 0 {
				t.Errorf("want %q and no finding, got %+v", want, r)
			}
		}
	})
}

func TestRemoteRecordsAreNotReportedAsDeleted(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.createTiered("local.retention.ms=1000")
		w.put(0, "k", "secret", time.Hour)
		time.Sleep(2 * settleTime)
		w.node.Stop(w)
		w.question.Topics = []string{w.topic}
		if text := fmt.Sprint(w.askDirectory().States); w.storesSecret() || strings.Contains(text, "deleted") {
			t.Errorf("the local copy exists: %v; got %s", w.storesSecret(), text)
		}
	})
}
