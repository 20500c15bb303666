// Package sasl tests logins on a running broker.
package sasl

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
)

const (
	patience = 2 * time.Minute // only a failing test waits that long

	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "
	scramModule = "org.apache.kafka.common.security.scram.ScramLoginModule required "
)

// listeners are in the order of the config. Sessions have no end on SASL, and last an hour on LONG and 1 ms on SHORT.
var listeners = []string{"PLAINTEXT", "SASL", "LONG", "SHORT"}

// settings returns the config of both brokers.
func settings(ports []int) map[string]string {
	s := map[string]string{
		"listener.security.protocol.map":                      "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"sasl.enabled.mechanisms":                             "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN",
		"listener.name.short.sasl.enabled.mechanisms":         "PLAIN,SCRAM-SHA-512,SCRAM-SHA-256",
		"connection.failed.authentication.delay.ms":           "0",
		"listener.name.long.connections.max.reauth.ms":        "3600000",
		"listener.name.long.sasl.server.max.receive.size":     "1000",
		"listener.name.short.plain.connections.max.reauth.ms": "1",
	}
	var addresses []string
	for i, name := range listeners {
		addresses = append(addresses, fmt.Sprintf("%s://127.0.0.1:%d", name, ports[i]))
	}
	s["listeners"] = strings.Join(addresses, ",")
	for _, name := range listeners[1:] {
		prefix := "listener.name." + strings.ToLower(name)
		s["listener.security.protocol.map"] += "," + name + ":SASL_PLAINTEXT"
		s[prefix+".plain.sasl.jaas.config"] = plainModule +
			`username="broker" password="topsecret0" user_alice="topsecret1" user_bob='topsecret2';`
		s[prefix+".scram-sha-256.sasl.jaas.config"] = scramModule + ";"
		s[prefix+".scram-sha-512.sasl.jaas.config"] = scramModule + ";"
	}
	return s
}

// node is a running Kafka or Tidemark.
type node struct {
	name      string
	addresses map[string]string // by listener
	stop      func()
	log       logBuffer // of Tidemark
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// tryStart starts Tidemark. o.Properties change the settings, and an empty value removes one. When the test ends, the
// log must hold no secret.
func tryStart(t *testing.T, o broker.Options) (*node, error) {
	t.Helper()
	props := settings(make([]int, len(listeners)))
	props["log.dirs"] = t.TempDir()
	maps.Copy(props, o.Properties)
	maps.DeleteFunc(props, func(_, value string) bool { return value == "" })
	props["tidemark.admin.listener"] = ""
	n := &node{name: "tidemark", addresses: map[string]string{}, stop: func() {}}
	o.Properties, o.Logger = props, slog.New(slog.NewTextHandler(&n.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	b, err := broker.Start(t.Context(), o)
	t.Cleanup(func() {
		n.stop()
		if shown := fmt.Sprint(n.log.String(), err); strings.Contains(shown, "topsecret") {
			t.Errorf("a secret is shown:\n%s", shown)
		}
	})
	if err != nil {
		return n, err
	}
	n.stop = func() { must(t, b.Stop(context.Background())) }
	for i, address := range b.Addresses() {
		n.addresses[listeners[i]] = address
	}
	return n, nil
}

func start(t *testing.T, o broker.Options) *node {
	t.Helper()
	n, err := tryStart(t, o)
	must(t, err)
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) client(t *testing.T, listener string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.addresses[listener]))...)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

var scramMechanisms = []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512}

// setUser gives a user a password for both SCRAM mechanisms. An empty password deletes the user.
func (n *node) setUser(t *testing.T, user, password string) {
	t.Helper()
	admin := kadm.NewClient(n.client(t, "PLAINTEXT"))
	defer admin.Close()
	for _, m := range scramMechanisms {
		var deleted []kadm.DeleteSCRAM
		set := []kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}}
		if password == "" {
			deleted, set = []kadm.DeleteSCRAM{{User: user, Mechanism: m}}, nil
		}
		altered, err := admin.AlterUserSCRAMs(t.Context(), deleted, set)
		must(t, err)
		must(t, altered.Error())
	}
}

// admits reports whether the listener SASL serves a client after a login.
func (n *node) admits(t *testing.T, mechanism, user, password string) bool {
	t.Helper()
	c := dial(t, n.addresses["SASL"])
	defer c.Close()
	c.handshake(1, mechanism)
	c.logIn(user, password)
	return c.run("ask ListGroups 0") != closed
}

// expectUsers checks for both SCRAM mechanisms which users can log in.
func (n *node) expectUsers(t *testing.T, users map[string]bool) {
	t.Helper()
	for user, want := range users {
		for _, m := range scramMechanisms {
			if got := n.admits(t, m.String(), user, "topsecret3"); got != want {
				t.Errorf("%s admits %s with %v: %v", n.name, user, m, got)
			}
		}
	}
}
