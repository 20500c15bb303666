package cluster

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

// The users of a secured cluster. The first two are super users; the application has only what ACLs give it.
const (
	NodeUser  = "node"
	AdminUser = "admin"
	AppUser   = "app"
)

// Mechanism is the SASL mechanism of a secured cluster.
const Mechanism = "SCRAM-SHA-256"

// security holds the certificates of a secured cluster. Its methods also work on nil, which stands for PLAINTEXT.
type security struct {
	ca     *certs.Certificate
	stores map[string]string
}

func newSecurity(t testing.TB) *security {
	ca := certs.NewCA(t)
	return &security{ca, ca.Settings(t, certs.PEM, ca.Issue(t, NodeUser))}
}

// CA returns the authority that has signed the certificates of a secured cluster.
func (c *Cluster) CA() *certs.Certificate { return c.security.ca }

// Login returns the credentials of a user.
func Login(user string) scram.Auth { return scram.Auth{User: user, Pass: user + "-secret"} }

func jaasConfig(user string) string {
	return fmt.Sprintf("org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;",
		user, Login(user).Pass)
}

func (s *security) nodeSettings(t testing.TB, n *Node) map[string]string {
	if s == nil {
		return nil
	}
	settings := map[string]string{
		"listener.security.protocol.map":       "CONTROLLER:SASL_SSL,BROKER:SASL_SSL,CLIENT:SASL_SSL",
		"sasl.enabled.mechanisms":              Mechanism,
		"sasl.mechanism.inter.broker.protocol": Mechanism,
		"sasl.mechanism.controller.protocol":   Mechanism,
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:" + NodeUser + ";User:" + AdminUser,
	}
	for _, listener := range []string{"controller", "broker", "client"} {
		settings["listener.name."+listener+".scram-sha-256.sasl.jaas.config"] = jaasConfig(NodeUser)
	}
	maps.Copy(settings, s.ca.Settings(t, certs.PEM, s.ca.Issue(t, NodeUser, func(r *certs.Request) {
		r.IPAddresses = []net.IP{netip.MustParseAddrPort(n.Addr).Addr().AsSlice()}
		if n.Cluster.Options.RSA {
			r.Key = must.Value(rsa.GenerateKey(rand.Reader, 2048))
		}
	})))
	return settings
}

func (s *security) formatArgs() (args []string) {
	if s == nil {
		return nil
	}
	for _, user := range []string{NodeUser, AdminUser, AppUser} {
		args = append(args, "--add-scram", fmt.Sprintf("%s=[name=%s,password=%s]", Mechanism, user, Login(user).Pass))
	}
	return args
}

// dialer returns a dialer for connections with all permissions.
func (c *Cluster) dialer() *peer.Dialer {
	d := &peer.Dialer{ClientID: "test", Clock: time.Now, Network: c.env.clientNetwork()}
	if s := c.security; s != nil {
		d.TLS = func(string) *tls.Config { return s.ca.ClientConfig(nil) }
		d.SASL = Login(AdminUser).AsSha256Mechanism()
	}
	return d
}

// Dial returns a connection with all permissions, which the caller must close. The timeout applies to each request.
func (c *Cluster) Dial(addr string, timeout time.Duration) *peer.Conn {
	return c.dialer().NewConn(addr, timeout)
}

// connectionOptions let a client reach the cluster and log in.
func (c *Cluster) connectionOptions(user string) []kgo.Opt {
	options := []kgo.Opt{kgo.Dialer(c.dialClient)}
	if c.security != nil {
		options = append(options, kgo.SASL(Login(user).AsSha256Mechanism()))
	}
	return options
}

func (c *Cluster) dialClient(ctx context.Context, protocol, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second) // the client library's default
	defer cancel()
	conn, err := c.env.clientNetwork().DialContext(ctx, protocol, addr)
	if err != nil || c.security == nil {
		return conn, err
	}
	secured := tls.Client(conn, c.security.ca.ClientConfig(nil))
	if err := secured.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secured, nil
}

// ToolArgs returns the arguments with which a tool logs in with all permissions.
func (c *Cluster) ToolArgs(t testing.TB) []string { return c.ToolArgsOf(t, AdminUser) }

// ToolArgsOf returns the arguments with which a tool logs in as a user.
func (c *Cluster) ToolArgsOf(t testing.TB, user string) []string {
	if c.security == nil {
		return nil
	}
	return []string{"--command-config", node.WriteProperties(t, c.security.clientSettings(user))}
}

func (s *security) clientSettings(user string) map[string]string {
	if s == nil {
		return nil
	}
	settings := map[string]string{"security.protocol": "SASL_SSL", "sasl.mechanism": Mechanism,
		"sasl.jaas.config": jaasConfig(user)}
	maps.Copy(settings, s.stores)
	return settings
}

// ConnAs returns a connection to the node with other credentials. It ends with t.
func (n *Node) ConnAs(t *testing.T, user scram.Auth) *peer.Conn {
	d := n.Cluster.dialer()
	d.SASL = user.AsSha256Mechanism()
	conn := d.NewConn(n.Addr, proc.Timeout)
	t.Cleanup(conn.Close)
	return conn
}

// AllowApplication gives the application all topics, groups and transactional ids with a prefix. A broker that shows a
// topic which was created later also knows these ACLs.
func (c *Cluster) AllowApplication(t testing.TB, prefix string) {
	if c.security == nil {
		return
	}
	for _, kind := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup,
		kmsg.ACLResourceTypeTransactionalId} {
		req := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{ResourceType: kind,
			ResourceName: prefix, ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed, Principal: "User:" + AppUser,
			Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow}}}
		Retry(t, "an ACL", func(ctx context.Context) error {
			resp, err := req.RequestWith(ctx, c)
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Results[0].ErrorCode)
		})
	}
}
