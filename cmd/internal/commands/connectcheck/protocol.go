package connectcheck

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/client/mskiam"
	"tidemark/internal/cluster/peer"
)

const plaintext = "PLAINTEXT"

// listener is what a server reveals to a client without credentials.
type listener struct {
	*connection
	err        error    // why SaslHandshake got no response
	mechanisms []string // empty unless it requires SASL
}

func (l listener) protocol() string {
	name := plaintext
	if l.tls != nil {
		name = "SSL"
	}
	if len(l.mechanisms) > 0 {
		return "SASL_" + name
	}
	return name
}

// detect finds out whether the server behind a failed connection is a Kafka listener that requires SASL. The new
// connection has no SASL mechanism and carries only ApiVersions and SaslHandshake, so it is safe with any config.
func (c *checker) detect(ctx context.Context, failed *connection, config *tls.Config) listener {
	l := listener{connection: c.newConnection(failed.endpoint, failed.ip.Addr(), config, nil)}
	defer l.peer.Close()
	request := &kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"}
	if c.Security.SASL != nil {
		request.Mechanism = c.Security.SASL.Name()
	}
	response, err := l.start(ctx, request)
	if r, ok := response.(*kmsg.SASLHandshakeResponse); ok && r.ErrorCode != kerr.IllegalSaslState.Code {
		l.mechanisms = r.SupportedMechanisms
	}
	l.err = err
	return l
}

// explain finds the reason for a failure after the TCP connection was established. A broker closes the connection for
// most mistakes without saying why, so this can take further connections.
func (c *checker) explain(ctx context.Context, conn *connection, err error) *problem {
	if conn.speaksKafka() {
		if p := c.compareListener(c.detect(ctx, conn, conn.tls)); p != nil {
			return p
		}
		return c.explainRejection(conn, err)
	}
	if p := otherService(conn); p != nil {
		return p
	}
	if conn.tls != nil && conn.speaksTLS() {
		if p := c.explainTLS(conn, err); p != nil {
			return p
		}
		return c.explainSilence(ctx, conn, err)
	}
	var opposite *tls.Config
	if conn.tls == nil { // the client has no truststore, and detect sends nothing secret
		opposite = &tls.Config{ServerName: conn.host, InsecureSkipVerify: true}
	}
	l := c.detect(ctx, conn, opposite)
	switch p := otherService(l.connection); {
	case p != nil:
		return p
	case l.speaksKafka(), l.certificateRequested, conn.speaksTLS() && !l.encrypted:
		return c.compareListener(l)
	case l.encrypted:
		return c.explainSilence(ctx, l.connection, l.err)
	}
	return c.explainSilence(ctx, conn, err)
}

// compareListener returns the mismatch between a listener and the client's settings, or nil.
func (c *checker) compareListener(l listener) *problem {
	sameTransport := (l.tls == nil) == (c.Security.TLS == nil)
	switch {
	case !c.allowController && len(l.peer.Versions()) > 0 && l.version(kmsg.Metadata) < 0:
		return controllerPort.problem("the port belongs to a KRaft controller listener, which does not serve clients.").
			advise("Use the port of a broker's listener that is not in controller.listener.names.")
	case sameTransport && l.err != nil:
		return nil
	case l.protocol() != c.Security.Protocol:
		return c.protocolMismatch(l)
	case c.Security.SASL != nil && !slices.Contains(l.mechanisms, c.Security.SASL.Name()):
		return wrongMechanism.problem("the listener enables %s, and the client uses %s.", listOf(l.mechanisms),
			c.Security.SASL.Name()).advise("Set %s on the client, with the matching login module in sasl.jaas.config, or add "+
			"%s to the broker's sasl.enabled.mechanisms.", l.mechanismSetting(), c.Security.SASL.Name())
	}
	return nil
}

func (l listener) mechanismSetting() string {
	return "sasl.mechanism=" + strings.Join(slices.Sorted(slices.Values(l.mechanisms)), " or ")
}

func (c *checker) protocolMismatch(l listener) *problem {
	p := wrongProtocol.problem("the listener uses %s, and the client uses %s.", l.protocol(), c.Security.Protocol).
		advise("Set security.protocol=%s on the client (here, in the file of --command-config), or use the port of a "+
			"listener with %s.", l.protocol(), c.Security.Protocol)
	if l.err != nil {
		p.detail += " Whether the listener also requires SASL could not be checked."
	}
	if len(l.mechanisms) > 0 && (c.Security.SASL == nil || !slices.Contains(l.mechanisms, c.Security.SASL.Name())) {
		p.advice += " Also set " + l.mechanismSetting() + ", and the credentials in sasl.jaas.config."
	}
	switch {
	case l.tls == nil && c.Security.TLS != nil:
		p.advice += " Without TLS, records and credentials are not encrypted, so first confirm that this is intended."
	case l.certificateRequested && c.Security.TLS == nil:
		p.advice += " The listener asks for a client certificate, so also set ssl.keystore.location and " +
			"ssl.truststore.location."
	case l.tls != nil && c.Security.TLS == nil:
		p.advice += " For a private CA, also set ssl.truststore.location."
	}
	return p
}

// explainRejection explains a failure on a listener that matches the client's protocol and mechanism.
func (c *checker) explainRejection(conn *connection, err error) *problem {
	authenticated := c.Security.SASL == nil || len(conn.peer.Versions()) > 0
	switch {
	case isTimeout(err):
		return noResponse.problem("authentication and the Metadata request did not finish within %v, although the broker "+
			"responds to ApiVersions.", c.Timeout).advise("Check the broker's log and load, or raise why's --timeout.")
	case authenticated && errors.Is(err, peer.ErrDisconnected):
		return noMetadata.problem("the broker responds to ApiVersions and then closes the connection at the Metadata " +
			"request.").
			advise("It may be starting, stopping or fenced. Check its log and its /ready, and any proxy in front of it.")
	case authenticated:
		return noMetadata.problem("the Metadata request failed (%v).", errors.Unwrap(err)).
			advise("Check the broker's log, and any proxy in front of it.")
	}
	return c.explainLogin(conn.host, errors.Unwrap(err))
}

func (c *checker) explainLogin(host string, err error) *problem {
	name := c.Security.SASL.Name()
	reason := strings.NewReplacer("authenticate with "+name+": ", "", ": "+kerr.SaslAuthenticationFailed.Error(), "",
		kerr.SaslAuthenticationFailed.Error()+": ", "").Replace(err.Error())
	p := wrongCredentials.problem("authentication with %s failed: %.300s.", name, reason)
	if mskiam.Is(c.Security.SASL) {
		return p.advise("Check that the IAM policy allows kafka-cluster:Connect, that the credentials have not expired, " +
			"and that this machine's clock is right. The JAAS option awsDebugCreds=true shows where they come from.")
	}
	switch name {
	case "GSSAPI":
		return p.advise("Check the principal in sasl.jaas.config, and that the broker's keytab has a key for "+
			"sasl.kerberos.service.name on the host %s.", host)
	case "OAUTHBEARER":
		return p.advise("Check the token's expiry and scope, and compare its aud and iss claims with the broker's " +
			"sasl.oauthbearer.expected.audience and sasl.oauthbearer.expected.issuer. The broker's log has the reason.")
	case "PLAIN":
		return p.advise("Correct the username and password in sasl.jaas.config. If they are right, check that " +
			"the JAAS config of the broker's listener has an option user_NAME for this user.")
	}
	return p.advise("Correct the username and password in sasl.jaas.config. The user needs a credential for %s in "+
		"particular, which kafka-configs can create.", name)
}

// otherService returns a problem if the server has sent something that is neither Kafka's protocol nor TLS.
func otherService(conn *connection) *problem {
	const advice = "Use the port of a Kafka listener, from the broker's listeners config."
	switch first := string(conn.received); {
	case first == "" || conn.speaksKafka() || conn.speaksTLS() && !conn.encrypted:
		return nil
	case strings.HasPrefix(first, "HTTP/") || strings.HasPrefix(first, "<"):
		return notKafka.problem("an HTTP server responds there, such as an admin port, a REST proxy or an ingress.").
			advise(advice + " A proxy in front of a broker must forward TCP, not HTTP.")
	default:
		return notKafka.problem("the server does not use the Kafka protocol: its response begins with %q.", first).
			advise(advice)
	}
}

// explainSilence explains a connection on which the server has sent no data.
func (c *checker) explainSilence(ctx context.Context, conn *connection, err error) *problem {
	if p := c.detectHTTP(ctx, conn); p != nil {
		return p
	}
	accepted := "accepts the TCP connection"
	if conn.encrypted {
		accepted = "completes a TLS handshake"
	}
	p := connectionClosed.problem("the server %s, and then closes the connection without a response.", accepted).
		advise("Check that any proxy or container port mapping can reach the broker: the broker must be running, and " +
			"its listeners config must bind the target port on 0.0.0.0 rather than localhost. Without a proxy, check the " +
			"broker's log and max.connections.per.ip.")
	if isTimeout(err) {
		p = noResponse.problem("the server %s, and then sends nothing within %v.", accepted, c.Timeout).
			advise("Check whether the broker is starting, frozen or at max.connections, and that any proxy can reach it. On a " +
				"slow network, raise why's --timeout.")
	}
	if conn.port == 2181 {
		p.advice = "Port 2181 usually belongs to ZooKeeper, so use a broker's port, such as 9092. " + p.advice
	}
	return p
}

// detectHTTP finds HTTP servers that wait for a complete line before they respond.
func (c *checker) detectHTTP(ctx context.Context, failed *connection) *problem {
	conn := c.newConnection(failed.endpoint, failed.ip.Addr(), nil, nil)
	if failed.encrypted {
		conn.tls = failed.tls
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	stream, err := conn.open(ctx)
	if err != nil {
		return nil
	}
	context.AfterFunc(ctx, func() { _ = stream.Close() })
	if _, err := io.WriteString(stream, "OPTIONS * HTTP/1.0\r\n\r\n"); err == nil {
		_, _ = io.ReadAtLeast(stream, make([]byte, 64), len("HTTP/")) // the connection records the bytes
	}
	return otherService(conn)
}
