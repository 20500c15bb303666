//go:build linux && oracle

package overload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/clients"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// librdkafkaLoad is the argument of testdata/librdkafka_load.py.
type librdkafkaLoad struct {
	Kind        string // produce, backfill or rebalance
	Clients     int
	Records     int // that each client writes or reads
	Groups      int
	StaySeconds float64
	Config      map[string]any

	// startLibrdkafka sets the other fields.
	Topic                 string
	Partitions            int
	FirstTimestamp        int64
	Seconds               float64
	ValueFile, ResultFile string
}

// librdkafkaClients is a process whose clients wait for the start of the load.
type librdkafkaClients struct {
	process *proc.Process
	load    librdkafkaLoad
	acks    *ackLog
}

func (r *run) startLibrdkafka(t *testing.T, l librdkafkaLoad, value []byte) *librdkafkaClients {
	login := cluster.Login(cluster.AppUser)
	config := map[string]any{"bootstrap.servers": strings.Join(r.addresses(), ","), "security.protocol": "SASL_SSL",
		"ssl.ca.location": certs.File(t, r.CA().PEM()), "sasl.mechanism": cluster.Mechanism,
		"sasl.username": login.User, "sasl.password": login.Pass, "enable.metrics.push": false}
	maps.Copy(config, l.Config)
	l.Config = config
	l.Topic = r.topic
	l.Partitions = r.partitions
	l.FirstTimestamp = r.acks.reserveTimestamps(l.Clients * l.Records)
	l.Seconds = loadTime.Seconds()
	l.ValueFile = certs.File(t, value)
	l.ResultFile = filepath.Join(t.TempDir(), "result.json")
	p := proc.Start(t, "librdkafka", clients.PythonInterpreter(t), "-B", "testdata/librdkafka_load.py",
		string(must.Value(json.Marshal(l))))
	eventually.True(t, "the clients of librdkafka", func() bool {
		select {
		case <-p.Ended():
			t.Fatalf("librdkafka has exited:\n%s", proc.Tail(p.Log(), 30))
		default:
		}
		return strings.Contains(p.Log(), "the clients are ready")
	})
	return &librdkafkaClients{process: p, load: l, acks: r.acks}
}

// beside returns the load in which these clients run together with those of franz-go.
func (c *librdkafkaClients) beside(franzGo func(context.Context) (work int)) load {
	return func(ctx context.Context) (outcome, error) {
		errStart := syscall.Kill(c.process.PID(), syscall.SIGUSR1)
		work := franzGo(ctx)
		more, err := c.wait()
		return outcome{Work: work + more, LibrdkafkaWork: more}, errors.Join(errStart, err)
	}
}

func (c *librdkafkaClients) wait() (work int, err error) {
	select {
	case <-c.process.Ended():
	case <-time.After(proc.Timeout):
	}
	text, err := os.ReadFile(c.load.ResultFile)
	if err != nil {
		return 0, fmt.Errorf("librdkafka has no result: %w\n%s", err, proc.Tail(c.process.Log(), 30))
	}
	var result struct {
		Work int
		Acks []ack
	}
	err = json.Unmarshal(text, &result)
	c.acks.add(c.load.Topic, result.Acks...)
	return result.Work, err
}
