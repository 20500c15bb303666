package why_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/eventually"
)

// startNode starts the world's broker as a node of a cluster.
func (w *world) startNode(settings ...string) *broker.Broker {
	props := pairs(append(settings, "log.dirs="+w.dir, "tidemark.admin.listener=127.0.0.1:0",
		"offsets.topic.replication.factor=1", "broker.heartbeat.interval.ms=50", "broker.session.timeout.ms=600000"))
	maps.Copy(props, pairs(baseSettings))
	b, err := broker.Start(w.Context(), broker.Options{Properties: props,
		Logger: slog.New(portFinder{slog.NewTextHandler(io.Discard, nil), &w.port})})
	w.must(err)
	w.Cleanup(func() { w.must(b.Stop(context.Background())) })
	w.address = b.Addresses()[0]
	return b
}

// createOn creates a topic whose one partition needs all its replicas.
func (w *world) createOn(topic string, replicas ...int32) {
	r := w.send(&kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new("2")}}}}})
	w.must(kerr.ErrorForCode(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode))
}

func (w *world) awaitAnswer(query, want string) {
	w.Helper()
	eventually.NoError(w, func() error {
		response, err := http.Get("http://" + w.port + "/why?" + query)
		w.must(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if !strings.Contains(string(body), want) {
			return fmt.Errorf("want %q in %s", want, body)
		}
		return err
	})
}

func TestCluster(t *testing.T) {
	one, two := newWorld(t, true), newWorld(t, true)
	first := one.startNode("listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
		"controller.quorum.bootstrap.servers=127.0.0.1:0", "tidemark.controller.open=true")
	one.awaitCoordinator()
	second := two.startNode("listeners=PLAINTEXT://127.0.0.1:0", "process.roles=broker", "node.id=2",
		"controller.listener.names=CONTROLLER", "controller.quorum.bootstrap.servers="+first.Addresses()[1])
	one.createOn(one.topic, 2)
	one.createOn("shared", 1, 2)
	one.awaitAnswer("topic=shared", `"findings":[]`)
	one.createOn("alone", 1)
	one.awaitAnswer("topic=alone", `"findings":[]`) // the broker has now applied the earlier topics in full
	one.commit(0)
	one.awaitAnswer("group=billing", "Not checked: 1 committed offset")
	two.awaitAnswer("group=billing", "its coordinator is broker 1")

	one.must(second.Stop(t.Context()))
	one.awaitAnswer("topic=orders", "Partition orders-0 is offline")
	one.awaitAnswer("topic=shared", "only the brokers [1] of [1 2] are in sync")
}
