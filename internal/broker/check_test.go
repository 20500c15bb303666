package broker_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/proc"
)

// churn creates and deletes topics until the result is called.
func churn(t *testing.T, b *broker.Broker) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	admin := kadm.NewClient(brokertest.Client(t, b))
	var running sync.WaitGroup
	running.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			_, _ = admin.CreateTopic(ctx, 1, 1, nil, fmt.Sprint("passing", i%3))
			_, _ = admin.DeleteTopic(ctx, fmt.Sprint("passing", (i+1)%3))
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func TestCheckBesideARunningNode(t *testing.T) {
	t.Parallel()
	ports := proc.FreePorts(t, 8)
	address := func() (next string) {
		next, ports = fmt.Sprint("127.0.0.1:", ports[0]), ports[1:]
		return next
	}
	controller := address()
	own := brokertest.PropertiesOf(brokertest.Combined, t.TempDir(), "")
	maps.Copy(own, brokertest.CombinedNode(controller))
	own["listeners"] = "PLAINTEXT://" + address() + ",CONTROLLER://" + controller
	single, joined := brokertest.PropertiesOf(brokertest.SingleNode, t.TempDir(), ""),
		brokertest.PropertiesOf(brokertest.Joining, t.TempDir(), controller)
	single["listeners"] = "PLAINTEXT://" + address() + ",CONTROLLER://127.0.0.1:0"
	joined["listeners"] = "PLAINTEXT://" + address()
	for _, props := range []map[string]string{single, own, joined} {
		props[brokertest.AdminKey], props["log.index.size.max.bytes"] = address(), "1024"
		b := brokertest.Start(t, "", props)
		epoch := b.Quorum().Image().Broker(b.Config().NodeID).Epoch
		stop := churn(t, b)
		for range 3 {
			checked, err := brokertest.CheckAnswered(t, broker.Options{Properties: props})
			if err != nil || checked.Holder != fmt.Sprint("process ", os.Getpid()) ||
				!brokertest.Skips(checked, b.Addresses()[0]) ||
				!brokertest.Skips(checked, props[brokertest.AdminKey]) {
				t.Errorf("beside %v: got %+v, %v", props, checked, err)
			}
		}
		stop()
		if now := b.Quorum().Image().Broker(b.Config().NodeID).Epoch; now != epoch {
			t.Errorf("the broker epoch went from %d to %d", epoch, now)
		}
	}
	dirs := strings.Split(single["log.dirs"], ",")
	checked, err := broker.Check(t.Context(), broker.Options{ReadOnly: dirs,
		Properties: map[string]string{brokertest.AdminKey: "",
			"listeners": "PLAINTEXT://127.0.0.1:0"}})
	if err != nil || checked.Holder == "" {
		t.Errorf("read-only: got %+v, %v", checked, err)
	}
	single["node.id"] = "7"
	if _, err := broker.Check(t.Context(), broker.Options{Properties: single}); err == nil ||
		!strings.Contains(err.Error(), "does not match node.id") {
		t.Errorf("with another node id: got %v", err)
	}
}
