package broker_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/ledger"
	"tidemark/test/harness/must"
)

func TestOnlyABrokerForTestsStartsWithACoordinator(t *testing.T) {
	for _, forTests := range []bool{true, false} {
		brokertest.Simulate(t, func(t *testing.T) {
			b := must.Value(brokertest.TryStart(t, broker.Options{ForTests: forTests, Properties: map[string]string{
				"log.dirs": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "offsets.topic.num.partitions": "2"}}))
			defer brokertest.Stop(t, b)
			request := kmsg.NewPtrFindCoordinatorRequest()
			request.CoordinatorKeys = []string{"g"}
			found := ledger.Ask[*kmsg.FindCoordinatorResponse](t, brokertest.LedgerClient(t, b), request).Coordinators[0]
			if (found.ErrorCode == 0) != forTests {
				t.Errorf("ForTests is %t: got %+v", forTests, found)
			}
		})
	}
}

func TestABrokerForTestsDoesNotWarnOfATakenAdminPort(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		options := func(forTests bool) broker.Options {
			return broker.Options{ForTests: forTests, Properties: map[string]string{"log.dirs": t.TempDir(),
				"listeners": "PLAINTEXT://127.0.0.1:0", "offsets.topic.num.partitions": "1"}}
		}
		first := must.Value(brokertest.TryStart(t, options(true)))
		defer brokertest.Stop(t, first)
		if first.WebURL() == "" {
			t.Error("the first broker has no admin port")
		}
		for _, forTests := range []bool{true, false} {
			warnings := brokertest.WarningsOf(options(forTests), func(o broker.Options) {
				brokertest.Stop(t, must.Value(brokertest.TryStart(t, o)))
			})
			if slices.ContainsFunc(warnings, func(w string) bool { return strings.Contains(w, "admin port") }) == forTests {
				t.Errorf("ForTests is %t: got %q", forTests, warnings)
			}
		}
	})
}
