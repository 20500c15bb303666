package tidemarktest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/vfs"
)

// memoryDir is the log directory of a broker in memory.
const memoryDir = "/tidemark"

// stopTimeout limits how long shutdown waits for requests in flight.
const stopTimeout = 10 * time.Second

// Options configure a broker. With the zero value, the broker keeps its data in memory.
type Options struct {
	// Dir is the log directory (log.dirs), which is created if needed. If Dir is empty, the data stays in memory.
	Dir string
	// Config holds broker configs, as in a server.properties file.
	Config map[string]string
	// Logger receives the broker's log. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// Broker is a broker inside the test process. Its methods are safe for concurrent use.
type Broker struct {
	options Options
	files   vfs.FS
	faults  faults

	mu        sync.Mutex   // held during a start or stop
	addr      atomic.Value // a string; readable without mu, because a stop waits for Fault.Match
	running   *broker.Broker
	endFaults context.CancelFunc // ends the delays and hooks of the running broker
}

// New starts a broker on a free port of the loopback interface and returns when it is ready. Stop it with
// [Broker.Close].
//
// New fails if a config is invalid, or if the log directory is in use, unreadable or part of a larger cluster.
func New(o Options) (*Broker, error) {
	b := &Broker{options: o, files: vfs.OS()}
	b.addr.Store("127.0.0.1:0")
	if o.Dir == "" {
		b.files = vfs.NewMem()
	}
	return b, b.start()
}

// Start starts a broker like [New] and stops it when the test ends. If it cannot start, the test fails.
func Start(tb testing.TB, o Options) *Broker {
	tb.Helper()
	b, err := New(o)
	if err != nil {
		tb.Fatalf("start a broker: %v", err)
	}
	tb.Cleanup(func() {
		if err := b.Close(); err != nil {
			tb.Errorf("stop the broker: %v", err)
		}
	})
	return b
}

// start starts the broker at b.addr and stores the address that it bound.
func (b *Broker) start() error {
	dir := b.options.Dir
	if dir == "" {
		dir = memoryDir
	}
	config := map[string]string{
		"log.dirs": dir, "listeners": "PLAINTEXT://" + b.Addr(), "tidemark.admin.listener": "",
	}
	maps.Copy(config, b.options.Config)
	broker.RemoveGroupDelays(config)
	serving, endFaults := context.WithCancel(context.Background())
	intercept := func(next protocol.Handler, image func() *metadata.Image) protocol.Handler {
		return &interceptor{next: next, image: image, faults: &b.faults, serving: serving}
	}
	running, err := broker.Start(context.Background(), broker.Options{
		Properties: config, Logger: b.options.Logger, FS: b.files, Intercept: intercept, TestDefaults: true})
	if err != nil {
		endFaults()
		return err
	}
	b.running = running
	b.endFaults = endFaults
	b.addr.Store(running.Addresses()[0])
	return nil
}

// Addr returns the HOST:PORT to use as bootstrap.servers. It stays the same after [Broker.Restart].
func (b *Broker) Addr() string { return b.addr.Load().(string) }

// CreateTopic creates a topic with the given topic configs, which may be nil. It uses an ordinary client, so injected
// faults apply to it.
//
// If the broker rejects the request, the error wraps a *kerr.Error, such as kerr.TopicAlreadyExists.
func (b *Broker) CreateTopic(ctx context.Context, name string, partitions int32, configs map[string]string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		return err
	}
	defer client.Close()
	values := map[string]*string{}
	for key, value := range configs {
		values[key] = &value
	}
	_, err = kadm.NewClient(client).CreateTopic(ctx, partitions, 1, values, name)
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}

// Restart starts the broker again with the same address, data and injected faults. If the broker is running, Restart
// first stops it cleanly. To keep the broker down for a while, call [Broker.Close] and later Restart.
func (b *Broker) Restart() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return errors.Join(b.stop(), b.start())
}

// Close stops the broker cleanly and disconnects all clients. Requests that a [Fault] holds up get no response. If the
// broker is already stopped, Close does nothing.
func (b *Broker) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stop()
}

func (b *Broker) stop() error {
	if b.running == nil {
		return nil
	}
	b.endFaults()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	running := b.running
	b.running = nil
	return running.Stop(ctx)
}
