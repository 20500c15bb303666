//go:build oracle

package clients

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/clients"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/rawclient"
)

// A running producer keeps its sequence numbers when its partition becomes empty. It must see no error, unless it uses
// transactions v2, which require sequence 0 as in Kafka. librdkafka uses transactions v1.
func TestProducersContinueOnAnEmptyLog(t *testing.T) {
	n := node.New(t, node.Binary{}, node.Quick)
	n.Start(t)
	producers := map[string]lineProducer{} // by topic
	for _, library := range []string{"librdkafka", "java", "franz-go"} {
		producers[library] = startLineProducer(t, library, n.Addr, library, "")
	}
	for _, library := range []string{"librdkafka", "franz-go"} {
		producers[library+"-txn"] = startLineProducer(t, library, n.Addr, library+"-txn", library)
	}
	writeTwo := func(when, topic string) {
		for _, want := range []string{"0", "1"} {
			if got := producers[topic].write(); got != want {
				t.Fatalf("%s, %s: got %q, want offset %s", topic, when, got, want)
			}
		}
	}
	for topic := range producers {
		writeTwo("at first", topic)
	}

	n.Kill(t)
	for topic := range producers {
		must.Succeed(t, os.Truncate(filepath.Join(n.Dir(), topic+"-0", "00000000000000000000.log"), 0))
	}
	n.Start(t)
	if got := producers["franz-go-txn"].write(); got != kerr.OutOfOrderSequenceNumber.Error() {
		t.Errorf("transactions v2: got %q, want a sequence error", got)
	}
	delete(producers, "franz-go-txn")
	for topic := range producers {
		writeTwo("after the loss of its records", topic)
	}

	// franz-go does not follow a topic to a new id.
	admin := rawclient.Dial(t, n.Addr)
	for _, topic := range []string{"librdkafka", "librdkafka-txn", "java"} {
		admin.Do(t, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}, TimeoutMillis: 60_000})
		admin.Do(t, &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}})
		writeTwo("in the recreated topic", topic)
	}
	for topic, p := range producers {
		if err := p.finish(); err != nil {
			t.Errorf("%s: %v", topic, err)
		}
	}
}

// lineProducer is an idempotent producer. With a transactional id, it writes all its records in one transaction.
type lineProducer struct {
	write  func() string // returns the offset of a new record, or an error message
	finish func() error
}

func startLineProducer(t *testing.T, library, addr, topic, transactionalID string) lineProducer {
	var args []string
	switch library {
	case "franz-go":
		return startGoProducer(t, addr, topic, transactionalID)
	case "java":
		args = oracle.Get(t, oracle.Version).PlainTool("com.sun.tools.javac.launcher.SourceLauncher",
			"java/LineProducer.java").Args
	default:
		args = []string{clients.PythonInterpreter(t), "-B", "python/line_producer.py"}
	}
	cmd := exec.CommandContext(t.Context(), args[0], append(args[1:], addr, topic, transactionalID)...)
	in, out := must.Value(cmd.StdinPipe()), bufio.NewScanner(must.Value(cmd.StdoutPipe()))
	cmd.Stderr = os.Stderr
	must.Succeed(t, cmd.Start())
	return lineProducer{
		write: func() string {
			must.Value(fmt.Fprintln(in, "value"))
			out.Scan()
			return out.Text()
		},
		finish: func() error {
			must.Succeed(t, in.Close())
			return cmd.Wait()
		},
	}
}

func startGoProducer(t *testing.T, addr, topic, transactionalID string) lineProducer {
	options := []kgo.Opt{kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation(), kgo.StopProducerOnDataLossDetected()}
	if transactionalID != "" {
		options = append(options, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(10*time.Minute))
	}
	client := must.Value(kgo.NewClient(options...))
	t.Cleanup(client.Close)
	if transactionalID != "" {
		must.Succeed(t, client.BeginTransaction())
	}
	return lineProducer{
		write: func() string {
			r, err := client.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).First()
			if err != nil {
				return err.Error()
			}
			return fmt.Sprint(r.Offset)
		},
		finish: func() error { return client.EndTransaction(t.Context(), kgo.TryCommit) },
	}
}
