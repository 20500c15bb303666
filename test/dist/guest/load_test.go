//go:build dist && linux

package guest

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// load is an idempotent librdkafka producer in the guest. The host keeps its acknowledgments, so they survive a reset.
type load struct {
	machine        *machine
	producer       *proc.Process
	servers, topic string
}

// The rates, in records per second, leave most of the emulated processor to the brokers.
const (
	singleNodeRate = 200
	clusterRate    = 20
)

func (m *machine) startLoad(t *testing.T, servers, topic string, rate int) *load {
	args := m.ssh("python3", "producer.py", servers, topic, strconv.Itoa(rate))
	l := &load{m, proc.Start(t, "producer", args[0], args[1:]...), servers, topic}
	l.awaitProgress(t)
	return l
}

var acknowledgment = regexp.MustCompile(`(?m)^acknowledged (\d+ \d+ \S+) after (\S+) s$`)

func (l *load) acknowledged() [][]string {
	return acknowledgment.FindAllStringSubmatch(l.producer.Log(), -1)
}

func (l *load) awaitProgress(t *testing.T) {
	t.Helper()
	goal := len(l.acknowledged()) + 100
	await(t, func() error {
		select {
		case <-l.producer.Ended():
			t.Fatalf("the producer has ended:\n%s", proc.Tail(l.producer.Log(), 10))
		default:
		}
		if n := len(l.acknowledged()); n < goal {
			return fmt.Errorf("%d records are acknowledged, want %d", n, goal)
		}
		return nil
	})
}

// finish expects that the producer still works, and that every record that it has sent is stored exactly once.
func (l *load) finish(t *testing.T) {
	t.Helper()
	l.awaitProgress(t)
	l.machine.run(t, "touch /run/stop-"+l.topic)
	<-l.producer.Ended() // the delivery timeout limits the wait
	if l.producer.ExitStatus() != 0 {
		t.Errorf("the producer has failed:\n%s", proc.Tail(l.producer.Log(), 10))
	}
	l.verify(t)
}

// verify expects each acknowledged record at its offset.
func (l *load) verify(t *testing.T) {
	t.Helper()
	if lost := l.countLost(t); lost > 0 {
		t.Errorf("%d acknowledged records are lost", lost)
	}
}

// countLost reads the whole topic, which must have no duplicates.
func (l *load) countLost(t *testing.T) (lost int) {
	t.Helper()
	acknowledged, stored, keys := l.acknowledged(), map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(l.machine.run(t, "kcat -C -e -q -m 60 -X check.crcs=true "+
		`-X broker.address.family=v4 -f '%p %o %k\n' -b `+l.servers+" -t "+l.topic)) {
		key := strings.Fields(line)[2]
		if keys[key] {
			t.Errorf("the record %s is duplicated", key)
		}
		stored[strings.TrimSpace(line)], keys[key] = true, true
	}
	var slowest float64
	for _, match := range acknowledged {
		slowest = max(slowest, must.Value(strconv.ParseFloat(match[2], 64)))
		if !stored[match[1]] {
			lost++
		}
	}
	t.Logf("%s: %d records acknowledged, %d lost; the slowest took %.1f s", l.topic, len(acknowledged), lost, slowest)
	return lost
}
