package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/security/clientconn"
	"tidemark/internal/security/keystore"
)

// AuthFailure returns a Failure for an error that means that SASL authentication failed, or that one side rejected the
// other's certificate. It returns nil for other errors, such as a broker that is down.
//
// Kafka's equivalent is ChannelState.AUTHENTICATION_FAILED.
func AuthFailure(err error) *Failure {
	if refused, ok := errors.AsType[refusedLogin](err); ok {
		err = refused.cause
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return brokerFailure(err, kerr.SaslAuthenticationFailed)
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return brokerFailure(err, kerr.UnsupportedSaslMechanism)
	case errors.Is(err, kerr.IllegalSaslState):
		return brokerFailure(err, kerr.IllegalSaslState)
	case isTLSFailure(err):
		cause := err
		for next := errors.Unwrap(cause); next != nil; next = errors.Unwrap(cause) {
			cause = next
		}
		return &Failure{Class: classErrors + "SslAuthenticationException", Message: "SSL handshake failed",
			Cause: Fail("javax.net.ssl.SSLHandshakeException", "%s", cause)}
	}
	return nil
}

// brokerFailure returns the failure of an error code with the text that the broker sent, if any.
func brokerFailure(err error, code *kerr.Error) *Failure {
	if refused, ok := errors.AsType[*clientconn.LoginError](err); ok {
		return APIFailure(code.Code, &refused.Message)
	}
	if _, text, found := strings.Cut(err.Error(), code.Error()+": "); found {
		return APIFailure(code.Code, &text)
	}
	return APIFailure(code.Code, nil)
}

func isTLSFailure(err error) bool {
	return errors.As(err, new(handshakeError)) || keystore.PeerAlert(err) != nil
}

// handshakeTimeout limits the SaslHandshake request that lists a broker's mechanisms.
const handshakeTimeout = 5 * time.Second

// addEnabledMechanisms adds the broker's enabled mechanisms to the error for an unsupported SASL mechanism. The client
// library drops that list, so an unauthenticated client requests it again.
func addEnabledMechanisms(ctx context.Context, env *Env, settings Properties, f *Failure) {
	mechanism := settings.Get("sasl.mechanism", "GSSAPI")
	form := "Client SASL mechanism '%s' not enabled in the server, enabled mechanisms are [%s]"
	if f.Code == kerr.IllegalSaslState.Code {
		form = "Unexpected handshake request with client mechanism %s, enabled mechanisms are [%s]"
	} else if f.Code != kerr.UnsupportedSaslMechanism.Code {
		return
	}
	plain := Properties{}
	plain.Merge(settings)
	plain["security.protocol"] = strings.TrimPrefix(strings.ToUpper(settings["security.protocol"]), "SASL_")
	if plain["security.protocol"] != "SSL" {
		plain["security.protocol"] = "PLAINTEXT"
	}
	security, err := readSecurity(env, plain)
	if err != nil {
		return
	}
	d := Destination{Bootstrap: settings["bootstrap.servers"] + settings["bootstrap.controllers"],
		ClientID: settings.Get("client.id", defaultClientID), Security: security}
	client, err := d.NewClient(env.ClientOptions...)
	if err != nil {
		return
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	request := kmsg.NewPtrSASLHandshakeRequest()
	request.Mechanism = mechanism
	if response, err := request.RequestWith(ctx, client); err == nil {
		f.Message = fmt.Sprintf(form, mechanism, strings.Join(response.SupportedMechanisms, ", "))
	}
}

// CheckAuth sends one request to a broker and returns the failure if authentication fails. Consumers and producers
// need this check, because the client library retries failed authentication forever.
func CheckAuth(ctx context.Context, env *Env, kind ClientKind, settings Properties) *Failure {
	if protocol := strings.ToUpper(settings.Get("security.protocol", "PLAINTEXT")); protocol == "PLAINTEXT" {
		return nil
	}
	env = env.ForCluster()
	client, err := NewClient(env, kind, settings, kgo.RequestRetries(0))
	if err != nil {
		return nil // the caller creates the same client and reports the error
	}
	defer client.Close()
	for range Attempts(ctx, NoTimeout) {
		_, err := client.Request(ctx, BrokersRequest())
		if err == nil {
			return nil
		}
		if f := LogAuthFailure(ctx, env, kind, settings, err); f != nil {
			return f
		}
	}
	return nil
}

// LogAuthFailure is like [AuthFailure], but also logs the failure as Kafka's clients do. It returns nil if
// [Env.IsLoginOutage].
func LogAuthFailure(ctx context.Context, env *Env, kind ClientKind, settings Properties, err error) *Failure {
	f := AuthFailure(err)
	if f == nil || env.IsLoginOutage(err) {
		return nil
	}
	addEnabledMechanisms(ctx, env, settings, f)
	prefix := logPrefix(kind, settings)
	first, _, _ := strings.Cut(settings["bootstrap.servers"]+settings["bootstrap.controllers"], ",")
	host, port, _ := HostPort(strings.TrimSpace(first))
	name := host
	if net.ParseIP(host) != nil {
		name = ""
	}
	env.Log("ERROR", networkClient, fmt.Sprintf("%s Connection to node -1 (%s/%s:%d) failed authentication due to: %s",
		prefix, name, addressOf(host), port, f.Message))
	if kind != AdminClient {
		env.Log("WARN", networkClient, bootstrapLost(prefix, host, port))
		return f
	}
	env.Log("WARN", "org.apache.kafka.clients.admin.internals.AdminMetadataManager",
		prefix+" Fatal error during metadata update")
	fmt.Fprint(env.Stderr, f.Trace())
	return f
}
