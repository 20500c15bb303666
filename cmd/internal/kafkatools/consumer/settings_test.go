package consumer

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/tidemarktest"
)

func TestSettingsTakeEffect(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	old := &kgo.Record{Value: []byte("old"), Timestamp: time.Now().Add(-2 * time.Hour)}
	if err := client.ProduceSync(t.Context(), old, kgo.StringRecord("new")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	const set = " --command-property "
	line := "--bootstrap-server " + b.Addr() + " --topic t --max-messages 1" + set + "auto.offset.reset=by_duration:PT1H"
	admin := kadm.NewClient(client)

	// A static member stays in its group after the tool has ended.
	clitest.Expect(t, ConsoleTool, line+" --group static"+set+"group.instance.id=i1"+
		set+"partition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor", 0, "new")
	classic, err := admin.DescribeGroups(t.Context(), "static")
	g := classic["static"]
	if err != nil || g.Protocol != "roundrobin" || len(g.Members) != 1 || g.Members[0].InstanceID == nil {
		t.Errorf("want one static member with roundrobin, got %+v, %v", g, err)
	}

	clitest.Expect(t, ConsoleTool, line+" --group modern"+set+"group.protocol=consumer", 0, "new")
	modern, err := admin.DescribeConsumerGroups(t.Context(), "modern")
	if err != nil || len(modern) != 1 || modern["modern"].Err != nil {
		t.Errorf("want a group of the consumer protocol, got %+v, %v", modern, err)
	}

	for setting, want := range map[string]string{
		"interceptor.classes=a.B": "no effect in this tool: interceptor.classes",
		"max.poll.records=abc":    "max.poll.records: Not a number of type INT",
	} {
		var errs strings.Builder
		env := &cli.Env{Stdout: t.Output(), Stderr: &errs, Now: time.Now}
		ConsoleTool.Run(t.Context(), env, strings.Fields(line+set+setting))
		if !strings.Contains(errs.String(), want) {
			t.Errorf("%s: want %q in:\n%s", setting, want, &errs)
		}
	}
}

func TestCommitsFollowTheSettings(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	line := "--bootstrap-server " + b.Addr() + " --topic t --group g --command-property "
	clitest.ExpectCombined(t, ConsoleTool, line+"auto.offset.reset=none", 0, "no reset policy for partitions: [t-0]")
	clitest.Expect(t, ConsoleTool, line+"enable.auto.commit=false --from-beginning --max-messages 2", 0, "a b")
	clitest.Expect(t, PerfTool, line+"max.poll.records=1 --num-records 1 --timeout 60000", 0, ", 1, ")
	offsets, err := kadm.NewClient(client).FetchOffsets(t.Context(), "g")
	if err != nil || offsets["t"][0].At != 1 {
		t.Errorf("want only the perf tool's commit of one record, got %+v, %v", offsets, err)
	}
}
