// Package clientconn is the client's side of a Kafka connection that does not belong to a client library: it negotiates
// API versions, logs in with SASL, and reads responses. Nodes use it for their peers, and commands for their streams.
//
// The caller opens the socket and limits the time of each request.
package clientconn

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/kafka/protocol"
)

// maxLifetime keeps the lifetime of a session within the range of a time.Duration.
const maxLifetime = 365 * 24 * time.Hour

// Session is what a client has negotiated on one connection. It is not safe for concurrent use.
type Session struct {
	// Exchange sends a request without changing its version, and returns the response.
	Exchange func(context.Context, kmsg.Request) (kmsg.Response, error)
	Address  string         // of the server, as it was dialed
	SASL     sasl.Mechanism // may be nil
	Clock    func() time.Time

	Versions []protocol.Range // of the server's APIs; set by AskVersions
	renewal  time.Time        // when to reauthenticate; zero if the session never expires
}

// AskVersions must be the first call. It uses version 0 of ApiVersions, which every server supports.
func (s *Session) AskVersions(ctx context.Context) error {
	resp, err := s.Exchange(ctx, kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return err
	}
	response := resp.(*kmsg.ApiVersionsResponse)
	for _, k := range response.ApiKeys {
		s.Versions = append(s.Versions, protocol.Range{Key: k.ApiKey, Min: k.MinVersion, Max: k.MaxVersion})
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// Request sends a request in the highest version that both sides know.
func (s *Session) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	common, ok := protocol.KafkaRange(req.Key()).Intersect(s.Versions)
	if !ok {
		return nil, fmt.Errorf("this listener serves no known version of %s: %w", protocol.APIName(req.Key()),
			kerr.UnsupportedVersion)
	}
	req.SetVersion(common.Max)
	return s.Exchange(ctx, req)
}

// MustReauthenticate reports whether most of the session lifetime has passed (KIP-368).
func (s *Session) MustReauthenticate() bool {
	return !s.renewal.IsZero() && !s.Clock().Before(s.renewal)
}

// Login authenticates, for the first time or again. No other request may be in flight. Without SASL, it does nothing.
func (s *Session) Login(ctx context.Context) error {
	if s.SASL == nil {
		return nil
	}
	err := s.chooseMechanism(ctx)
	if err == nil {
		err = s.authenticate(ctx)
	}
	if err != nil {
		return fmt.Errorf("authenticate with %s: %w", s.SASL.Name(), err)
	}
	return nil
}

// LoginError is a refused login for which the server has given a reason.
type LoginError struct {
	Code    error // a *kerr.Error
	Message string
}

func (e *LoginError) Error() string { return fmt.Sprintf("%q: %v", e.Message, e.Code) }
func (e *LoginError) Unwrap() error { return e.Code }

func (s *Session) chooseMechanism(ctx context.Context) error {
	resp, err := s.Request(ctx, &kmsg.SASLHandshakeRequest{Mechanism: s.SASL.Name()})
	if err != nil {
		return err
	}
	response := resp.(*kmsg.SASLHandshakeResponse)
	if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
		return fmt.Errorf("the listener enables the mechanisms %q: %w", response.SupportedMechanisms, err)
	}
	return nil
}

// authenticate exchanges messages until the mechanism is done and its last message has been sent.
func (s *Session) authenticate(ctx context.Context) error {
	session, message, err := s.SASL.Authenticate(ctx, s.Address)
	for done := false; err == nil && (!done || len(message) > 0); {
		var challenge []byte
		if challenge, err = s.sendLoginMessage(ctx, message); err != nil || done {
			break
		}
		done, message, err = session.Challenge(challenge)
	}
	return err
}

// sendLoginMessage sends one SASL message and returns the server's challenge. If the session has a limited lifetime, it
// schedules the reauthentication for when four fifths of it have passed.
func (s *Session) sendLoginMessage(ctx context.Context, message []byte) (challenge []byte, err error) {
	sent := s.Clock()
	resp, err := s.Request(ctx, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message})
	if err != nil {
		return nil, err
	}
	response := resp.(*kmsg.SASLAuthenticateResponse)
	if err = kerr.ErrorForCode(response.ErrorCode); err != nil && response.ErrorMessage != nil {
		err = &LoginError{Code: err, Message: *response.ErrorMessage}
	}
	s.renewal = time.Time{}
	if ms := min(response.SessionLifetimeMillis, maxLifetime.Milliseconds()); ms > 0 {
		s.renewal = sent.Add(time.Duration(ms) * time.Millisecond / 5 * 4)
	}
	return response.SASLAuthBytes, err
}
