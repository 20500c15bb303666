package groups

import (
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

func TestCommandSuggestedByWebUI(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	admin := fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0])
	b, err := broker.Start(t.Context(), broker.Options{FS: vfs.NewMem(), Logger: slog.New(slog.DiscardHandler),
		Properties: map[string]string{"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0",
			"tidemark.admin.listener": admin, "offsets.topic.num.partitions": "1",
			"log.index.size.max.bytes": "1024"}})
	must(err)
	defer func() { must(b.Stop(context.Background())) }()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0]), kgo.AllowAutoTopicCreation())
	must(err)
	defer client.Close()
	moment := time.UnixMilli(time.Now().Add(-time.Hour).UnixMilli())
	for i := range time.Duration(5) {
		record := &kgo.Record{Topic: "orders", Timestamp: moment.Add((i - 3) * time.Millisecond)}
		must(client.ProduceSync(t.Context(), record).FirstErr())
	}

	var line string
	eventually.NoError(t, func() error {
		response, err := http.Get(fmt.Sprintf("http://%s/?topic=orders&reset=g&zone=Asia/Kolkata&at=%d",
			admin, moment.UnixMilli()))
		must(err)
		page, err := io.ReadAll(response.Body)
		must(errors.Join(err, response.Body.Close()))
		found := regexp.MustCompile(`>tidemark kafka-consumer-groups (.*)</pre>`).FindSubmatch(page)
		if found == nil {
			return fmt.Errorf("no command:\n%s", page)
		}
		line = html.UnescapeString(string(found[1]))
		return nil
	})
	group := "--bootstrap-server " + b.Addresses()[0] + " --group g"
	clitest.Expect(t, Tool, group+" --topic orders --reset-offsets --to-offset 1 --execute", 0, "g orders 0 1")
	clitest.Expect(t, Tool, line, 0, "g orders 0 3")
	clitest.Expect(t, Tool, group+" --describe", 0, "g orders 0 1 5 4")
	clitest.Expect(t, Tool, line+" --execute", 0, "g orders 0 3")
	clitest.Expect(t, Tool, group+" --describe", 0, "g orders 0 3 5 2")
}

func TestWebUIAfterResetsAndAnUnrelatedTransaction(t *testing.T) {
	b := brokertest.Start(t, t.TempDir(), map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1"})
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	client, transactional := brokertest.Client(t, b), brokertest.Client(t, b, kgo.TransactionalID("x"))
	brokertest.CreateTopic(t, b, "orders")
	brokertest.CreateTopic(t, b, "other")
	for range 5 {
		check(client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(-time.Hour)}).FirstErr())
	}
	check(transactional.BeginTransaction(), transactional.ProduceSync(t.Context(), &kgo.Record{Topic: "other"}).FirstErr(),
		transactional.EndTransaction(t.Context(), kgo.TryCommit))
	reset := "--bootstrap-server " + b.Addresses()[0] + " --reset-offsets --execute --group "
	clitest.Expect(t, Tool, reset+"billing --topic orders --to-offset 1", 0, "billing orders 0 1")
	clitest.Expect(t, Tool, reset+"billing --topic orders --to-offset 2", 0, "billing orders 0 2")
	admin := kadm.NewClient(client)
	committed, err := admin.FetchOffsets(t.Context(), "billing")
	check(err)
	if at, _ := committed.Lookup("orders", 0); at.LeaderEpoch != -1 {
		t.Errorf("the reset has the leader epoch %d, so it looks like the commit of a consumer", at.LeaderEpoch)
	}
	var start kadm.Offsets
	start.AddOffset("orders", 0, 3, -1)
	_, err = admin.DeleteRecords(t.Context(), start)
	check(err)
	eventually.NoError(t, func() error {
		_, page := brokertest.Get(t, b, "/?group=billing")
		if !strings.Contains(page, "1 deleted unread") || strings.Contains(page, "records per second") {
			return fmt.Errorf("want a lost record and no rate:\n%s", page)
		}
		return nil
	})
}
