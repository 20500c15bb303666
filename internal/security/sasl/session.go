package sasl

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// Offer is a mechanism that a listener offers.
type Offer struct {
	Name        string
	Mechanism   Mechanism
	MaxLifetime time.Duration // session lifetime (connections.max.reauth.ms); 0 or less means no limit
}

// Action says what the server does with a frame.
type Action uint8

// The actions.
const (
	Close    Action = iota // close the connection at once
	Reject                 // authentication has failed: wait, send the response, and close the connection
	Continue               // send the response; authentication is not complete
	Accept                 // send the response; the client has authenticated
	Handle                 // pass the frame to the request handler
)

// Decision is a session's decision on one frame.
type Decision struct {
	Action   Action
	Response []byte // a frame without its size; nil for none
	Err      error  // the reason for Close and Reject
	// Announced is set with Continue if the response informs the client of a rejection. Many clients then disconnect
	// without taking the step that would return Reject.
	Announced error
}

// ErrExpired is the reason to close a connection that sends a request after the end of its session.
var ErrExpired = errors.New("the client did not re-authenticate before its session expired " +
	"(connections.max.reauth.ms, or the expiry of its token)")

// Login describes a client's latest attempt to authenticate.
type Login struct {
	Mechanism string
	User      string // proven only if the attempt was accepted
	TokenID   string // "" unless the credential is a delegation token
}

type state uint8

const (
	wantVersionsOrHandshake state = iota
	wantHandshake
	wantMessage     // expects a SaslAuthenticate request
	wantBareMessage // expects a frame without a header, after SaslHandshake v0
	established
	ended
)

// minRenewalInterval limits how often a client may re-authenticate on one connection.
const minRenewalInterval = time.Second

// Session holds the authentication state of one connection. It is not safe for concurrent use.
type Session struct {
	offers   []Offer
	versions *protocol.VersionTable
	state    state

	attempt  Login
	offer    Offer // the mechanism of the current attempt
	exchange Exchange

	accepted *Login    // nil before the first authentication
	expires  time.Time // zero if the session does not expire
	renewed  time.Time // when the client last began to re-authenticate
}

// NewSession returns the session of a new connection.
func NewSession(offers []Offer, versions *protocol.VersionTable) *Session {
	return &Session{offers: offers, versions: versions}
}

// Login returns the latest attempt.
func (s *Session) Login() Login { return s.attempt }

// Receive processes the next frame, without its size prefix. It does not retain the frame.
func (s *Session) Receive(frame []byte, now time.Time) (decision Decision) {
	switch s.state {
	case wantVersionsOrHandshake, wantHandshake:
		decision = s.negotiate(frame)
	case wantMessage, wantBareMessage:
		decision = s.authenticate(frame, now)
	case established:
		decision = s.admit(frame, now)
	case ended:
		decision = Decision{Action: Close, Err: errors.New("the session has ended")}
	}
	if decision.Err != nil {
		s.state = ended
	}
	return decision
}

// admit decides on a frame after authentication. A client may re-authenticate even after the end of its session. A
// handshake that is not needed, or comes too soon, goes to the handler, which returns ILLEGAL_SASL_STATE.
func (s *Session) admit(frame []byte, now time.Time) Decision {
	if s.expires.IsZero() {
		return Decision{Action: Handle}
	}
	handshake := len(frame) >= 2 && kmsg.Key(binary.BigEndian.Uint16(frame)) == kmsg.SASLHandshake
	switch {
	case handshake && now.Sub(s.renewed) >= minRenewalInterval:
		s.renewed = now
		return s.negotiate(frame)
	case now.After(s.expires):
		return Decision{Action: Close, Err: ErrExpired}
	}
	return Decision{Action: Handle}
}

// negotiate handles the requests before a mechanism is chosen: one successful ApiVersions at most, then SaslHandshake.
func (s *Session) negotiate(frame []byte) Decision {
	r, err := parseRequest(frame)
	switch {
	case err != nil:
		return Decision{Action: Close, Err: err}
	case r.is(kmsg.SASLHandshake):
		return s.handshake(r)
	case !r.is(kmsg.ApiVersions) || s.state == wantHandshake:
		return Decision{Action: Close, Err: fmt.Errorf("%s request before authentication", protocol.APIName(r.Key))}
	case !s.versions.Accepts(r.Key, r.Version):
		return Decision{Action: Handle} // the response lists the versions with which the client can retry
	}
	body, err := decode[*kmsg.ApiVersionsRequest](r, s.versions)
	if err != nil {
		return Decision{Action: Close, Err: err}
	}
	willSucceed := body.Version < 3 || // version 3 adds the name and version of the client's software
		protocol.ValidSoftware(body.ClientSoftwareName) && protocol.ValidSoftware(body.ClientSoftwareVersion)
	if willSucceed {
		s.state = wantHandshake
	}
	return Decision{Action: Handle}
}

// handshake responds to a SaslHandshake request, and starts an exchange if the listener offers its mechanism.
func (s *Session) handshake(r request) Decision {
	body, err := decode[*kmsg.SASLHandshakeRequest](r, s.versions)
	if err != nil {
		return Decision{Action: Close, Err: err}
	}
	s.attempt = Login{Mechanism: body.Mechanism}
	response := kmsg.NewPtrSASLHandshakeResponse()
	for _, o := range s.offers {
		response.SupportedMechanisms = append(response.SupportedMechanisms, o.Name)
	}
	i := slices.Index(response.SupportedMechanisms, body.Mechanism)
	if i < 0 {
		response.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		decision := Decision{Action: Reject, Err: fmt.Errorf("the listener offers only %v", response.SupportedMechanisms)}
		if s.accepted == nil { // as in Kafka, a client that re-authenticates gets no response
			decision.Response = r.response(response)
		}
		return decision
	}
	s.offer = s.offers[i]
	s.exchange = s.offers[i].Mechanism.Start()
	s.state = wantMessage
	if r.Version == 0 {
		s.state = wantBareMessage
	}
	return Decision{Action: Continue, Response: r.response(response)}
}

// authenticate unwraps a SASL message from its frame, passes it to the mechanism, and wraps the response.
func (s *Session) authenticate(frame []byte, now time.Time) Decision {
	if s.accepted != nil && s.accepted.Mechanism != s.attempt.Mechanism {
		return Decision{Action: Reject, Err: fmt.Errorf("the connection first authenticated with %s", s.accepted.Mechanism)}
	}
	if s.state == wantBareMessage {
		return s.step(frame, now)
	}
	r, err := parseRequest(frame)
	if err != nil {
		return Decision{Action: Close, Err: err}
	}
	if !r.is(kmsg.SASLAuthenticate) {
		return Decision{Action: Reject, Response: r.illegalState(s.versions),
			Err: fmt.Errorf("%s request during authentication", protocol.APIName(r.Key))}
	}
	body, err := decode[*kmsg.SASLAuthenticateRequest](r, s.versions)
	if err != nil {
		return Decision{Action: Close, Err: err}
	}
	decision := s.step(body.SASLAuthBytes, now)
	response := &kmsg.SASLAuthenticateResponse{ErrorMessage: new(""), SASLAuthBytes: decision.Response}
	switch {
	case decision.Action == Reject:
		response.ErrorCode, response.ErrorMessage = kerr.SaslAuthenticationFailed.Code, new(s.textOf(decision.Err))
	case decision.Action == Accept && s.expires.After(now):
		response.SessionLifetimeMillis = s.expires.Sub(now).Milliseconds()
	}
	decision.Response = r.response(response)
	return decision
}

// step passes a message to the mechanism, and begins the session if the mechanism accepts the client.
func (s *Session) step(message []byte, now time.Time) Decision {
	step, err := s.exchange.Step(message, now)
	s.attempt.User = cmp.Or(step.User, s.attempt.User)
	s.attempt.TokenID = step.TokenID
	switch {
	case err != nil:
		return Decision{Action: Reject, Err: err}
	case !step.Done:
		return Decision{Action: Continue, Response: step.Response, Announced: step.Rejected}
	case step.User == "":
		return Decision{Action: Reject, Err: errors.New("the credential has no user name")}
	case s.accepted != nil && s.accepted.User != step.User:
		return Decision{Action: Reject, Err: &Rejection{Text: fmt.Sprintf(
			"Cannot change principals during re-authentication from User.%s: User.%s", s.accepted.User, step.User)}}
	}
	s.state = established
	s.exchange = nil
	s.accepted = new(s.attempt)
	s.expires = step.Expires
	if limit := s.offer.MaxLifetime; limit > 0 && (s.expires.IsZero() || s.expires.Sub(now) > limit) {
		s.expires = now.Add(limit)
	}
	return Decision{Action: Accept, Response: step.Response}
}

// textOf returns an error message that is safe to send to the client.
func (s *Session) textOf(err error) string {
	if rejection, ok := errors.AsType[*Rejection](err); ok {
		return rejection.Text
	}
	during := "authentication"
	if s.accepted != nil {
		during = "re-authentication"
	}
	return "Authentication failed during " + during + " due to invalid credentials with SASL mechanism " + s.offer.Name
}
