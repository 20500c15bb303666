//go:build oracle

package handback

import (
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/oracle"
)

// Without a snapshot of the metadata, Kafka would give the new topic the retention of the deleted one.
func TestRecreatedTopicInheritsNoConfig(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	p, client := serve(t, dir)
	client.CreateTopic(t, "orders", 1, "retention.ms", "1000")
	client.DeleteTopic(t, "orders")
	client.CreateTopic(t, "orders", 1)
	p.Kill(t)

	n := oracle.Get(t, oracle.Version).Start(t, oracle.NodeOptions{Dir: dir})
	client = ledger.Dial(t, n.Addr)
	client.WaitLed(t, "orders", 1)
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.Version = 4
	request.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders", ConfigNames: []string{"retention.ms"}}}
	response, err := client.Try(request)
	must(t, err)
	got := response.(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0]
	if got.Source == kmsg.ConfigSourceDynamicTopicConfig {
		t.Errorf("the new topic has retention.ms=%s", *got.Value)
	}
	n.Stop(t)
}
