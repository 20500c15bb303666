//go:build oracle

package cluster

import (
	"crypto/tls"
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/certs"
)

// The users of a secured cluster. The first two are super users; the application has only what ACLs give it.
const (
	nodeUser  = "node"
	adminUser = "admin"
	appUser   = "app"
)

const mechanism = "SCRAM-SHA-256"

// security holds the certificates of a secured cluster. Its methods also work on nil, which stands for PLAINTEXT.
type security struct {
	ca     *certs.Certificate
	stores map[string]string
}

func newSecurity(t testing.TB) *security {
	ca := certs.NewCA(t)
	return &security{ca, ca.Settings(t, certs.PEM, ca.Issue(t, nodeUser))}
}

func login(user string) scram.Auth { return scram.Auth{User: user, Pass: user + "-secret"} }

func jaasConfig(user string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;",
		user, login(user).Pass)
}

func (s *security) nodeSettings() map[string]string {
	if s == nil {
		return nil
	}
	settings := map[string]string{
		"listener.security.protocol.map":       "CONTROLLER:SASL_SSL,BROKER:SASL_SSL,CLIENT:SASL_SSL",
		"sasl.enabled.mechanisms":              mechanism,
		"sasl.mechanism.inter.broker.protocol": mechanism,
		"sasl.mechanism.controller.protocol":   mechanism,
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:" + nodeUser + ";User:" + adminUser,
	}
	for _, listener := range []string{"controller", "broker", "client"} {
		settings["listener.name."+listener+".scram-sha-256.sasl.jaas.config"] = jaasConfig(nodeUser)
	}
	maps.Copy(settings, s.stores)
	return settings
}

func (s *security) formatArgs() (args []string) {
	if s == nil {
		return nil
	}
	for _, user := range []string{nodeUser, adminUser, appUser} {
		args = append(args, "--add-scram", fmt.Sprintf("%s=[name=%s,password=%s]", mechanism, user, login(user).Pass))
	}
	return args
}

func (s *security) dialer() *peer.Dialer {
	d := &peer.Dialer{ClientID: "test", Clock: time.Now}
	if s != nil {
		d.TLS = func(string) *tls.Config { return s.ca.ClientConfig(nil) }
		d.SASL = login(adminUser).AsSha256Mechanism()
	}
	return d
}

func (s *security) clientOptions(user string) []kgo.Opt {
	if s == nil {
		return nil
	}
	return []kgo.Opt{kgo.DialTLSConfig(s.ca.ClientConfig(nil)), kgo.SASL(login(user).AsSha256Mechanism())}
}

func (s *security) toolArgs(t testing.TB) []string {
	if s == nil {
		return nil
	}
	return []string{"--command-config", propertiesFile(t, s.clientSettings(adminUser))}
}

func (s *security) clientSettings(user string) map[string]string {
	if s == nil {
		return nil
	}
	settings := map[string]string{"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism,
		"sasl.jaas.config": jaasConfig(user)}
	maps.Copy(settings, s.stores)
	return settings
}
