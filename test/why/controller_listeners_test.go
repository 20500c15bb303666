package why_test

import (
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/observe/why"
	"tidemark/test/harness/connecttest"
	"tidemark/test/harness/must"
)

func TestClientOfAControllerListener(t *testing.T) {
	for name, c := range map[string]struct {
		software string
		request  kmsg.Request
		want     string
	}{
		"librdkafka":   {"librdkafka", nil, why.Warning},
		"old client":   {"other", &kmsg.MetadataRequest{}, why.Warning},
		"health check": {"other", nil, why.Note},
		"admin tool":   {"apache-kafka-java", &kmsg.DescribeQuorumRequest{}, ""},
	} {
		simulate(t, true, func(t *testing.T, w *fixture) {
			w.start("tidemark.controller.open=true")
			w.create(1)
			conn := must.Value(w.network.DialContext(w.Context(), "tcp", "node1:9093"))
			defer conn.Close()
			for _, r := range []kmsg.Request{
				&kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: c.software, ClientSoftwareVersion: "1"}, c.request} {
				if r != nil {
					w.done(conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("shop")).AppendRequest(nil, r, 1)))
				}
			}
			time.Sleep(5 * time.Second)
			got := ""
			for _, f := range w.askBroker().Findings {
				got += f.Severity
			}
			if got != c.want {
				t.Errorf("%s: %+v", name, w.askBroker().Findings)
			}
			if c.want == why.Warning {
				w.wantAlarm("controller-listener", `"shop"`, "CONTROLLER of node 1", "127.0.0.1:9092")
				w.commit(0)
				for _, w.question = range []why.Question{{Topics: []string{w.topic}}, {Group: w.group},
					{Topics: []string{w.topic}, Area: why.Producers}} {
					r := w.askBroker()
					named := slices.ContainsFunc(r.Findings, func(f why.Finding) bool { return f.Cause == "controller-listener" })
					if !named || hasAlarm(r, "") {
						t.Errorf("%s: want only a note for %+v, got %+v", name, w.question, r.Findings)
					}
				}
				w.question = why.Question{}
				time.Sleep(time.Minute)
				w.wantNoAlarm()
			}
		})
	}
}

func TestNodeThatSendsItsClientIDOnlyAfterApiVersions(t *testing.T) {
	simulate(t, false, func(t *testing.T, w *fixture) {
		w.start("tidemark.controller.open=true")
		conn := must.Value(w.network.DialContext(w.Context(), "tcp", "node1:9093"))
		defer conn.Close()
		anonymous, named := kmsg.NewRequestFormatter(), kmsg.NewRequestFormatter(kmsg.FormatterClientID("2"))
		w.done(conn.Write(anonymous.AppendRequest(nil, &kmsg.ApiVersionsRequest{}, 1)))
		w.done(conn.Write(named.AppendRequest(nil, &kmsg.DescribeQuorumRequest{}, 2)))
		time.Sleep(5 * time.Second)
		if all := w.askBroker().Findings; len(all) > 0 {
			t.Errorf("%+v", all)
		}
	})
}

func TestBrokerAdvertisesItsControllerListener(t *testing.T) {
	for _, open := range []string{"true", "false"} {
		simulate(t, true, func(t *testing.T, w *fixture) {
			w.startNode("listeners=PLAINTEXT://node1:9092,CONTROLLER://node1:9093",
				"advertised.listeners=PLAINTEXT://node1:9093", "tidemark.controller.open="+open)
			connecttest.Why(t, w.network, nil, "node1:9092").Want(t, "controller-listener", "Broker 1 advertises node1:9093")
			w.wantAlarm("advertised-address", "controller listener CONTROLLER", "Use port 9092")
		})
	}
}

func TestPortMappingMayUseTheNumberOfTheControllerPort(t *testing.T) {
	simulate(t, false, func(t *testing.T, w *fixture) {
		w.startNode("listeners=PLAINTEXT://node1:9092,CONTROLLER://127.0.0.1:9093",
			"controller.quorum.voters=1@127.0.0.1:9093", "advertised.listeners=PLAINTEXT://127.0.0.1:9093")
		w.wantAlarm("advertised-address", "Without a port mapping")
		w.address = "node1:9092"
		w.fetch(11, 0, kib)
		w.wantNoAlarm()
	})
}
