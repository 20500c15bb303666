package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/sasl"
)

// SASLOptions configures the SASL authentication of a listener.
type SASLOptions struct {
	Offers []sasl.Offer
	// MaxFrameBytes limits the size of a frame during authentication (sasl.server.max.receive.size).
	MaxFrameBytes int32
	// FailureDelay delays the response to a failed authentication (connection.failed.authentication.delay.ms).
	FailureDelay time.Duration
	// Report is called at the end of each attempt. rejected is nil if the client has authenticated.
	Report func(c *protocol.Conn, l sasl.Login, rejected error)
}

// loginBudgetBytes limits the frame memory of all clients that are still authenticating. It is separate from the main
// memory budget, so that they cannot delay authenticated clients.
const loginBudgetBytes = 4 << 20

// secure performs the TLS handshake and starts SASL authentication, if the listener uses them. One deadline covers
// both.
func (c *conn) secure() (CloseReason, error) {
	l := c.listener
	if err := c.revoked(); err != nil {
		return AccessRevoked, err
	}
	if l.TLS == nil && l.SASL == nil {
		return 0, nil
	}
	c.beginLogin()
	if l.SASL != nil {
		c.session = sasl.NewSession(l.SASL.Offers, c.srv.opts.Versions)
	} else {
		defer c.endLogin()
	}
	return c.startTLS()
}

func (c *conn) loggingIn() bool { return c.loginTimer != nil }

// beginLogin applies the limits for unauthenticated clients, unless they apply already. The timer ends the connection
// wherever it waits: for the client's bytes, for memory, or for the client to read.
func (c *conn) beginLogin() {
	if c.loggingIn() {
		return
	}
	timeout := c.srv.opts.LoginTimeout
	c.loginTimer = time.AfterFunc(timeout, func() {
		c.fail(LoginTimeout, fmt.Errorf("the TLS handshake or authentication did not complete within %v", timeout))
	})
	if l := c.listener.SASL; l != nil {
		c.frames.limit, c.frames.budget = l.MaxFrameBytes, c.srv.loginBudget
	}
}

// endLogin lifts the limits for unauthenticated clients.
func (c *conn) endLogin() {
	if c.loggingIn() {
		c.loginTimer.Stop()
		c.loginTimer = nil
		c.frames.limit, c.frames.budget = c.srv.opts.MaxRequestBytes, c.srv.budget
	}
}

// handleSASL passes a frame to the SASL session and acts on the result.
func (c *conn) handleSASL(buf *buffer) (CloseReason, error) {
	if err := c.revocation.Load(); err != nil {
		buf.free()
		return AccessRevoked, *err
	}
	v := c.verdictOn(buf.b)
	if v.Action == sasl.Handle {
		return c.handle(buf)
	}
	v.Response = withSize(v.Response)
	clear(buf.b) // it may hold a password
	buf.free()
	// Requests from before reauthentication, or from before the end of the session, get their responses first.
	if err := c.waitForRoom(1); err != nil {
		return ServerClosed, err
	}
	switch v.Action {
	case sasl.Continue:
		if v.Announced != nil {
			c.reportAuthFailure(v.Announced)
		}
		c.beginLogin()
		return c.send(v.Response)
	case sasl.Accept:
		login := c.session.Login()
		c.login.Store(&login) // before the check, so that either the check or CloseRevoked sees a revocation
		if err := c.revoked(); err != nil {
			c.reportAuthFailure(err)
			return LoginFailed, err
		}
		c.info.SetPrincipal(protocol.Principal{Type: "User", Name: login.User}, login.TokenID != "")
		c.listener.SASL.Report(&c.info, login, nil)
		c.endLogin()
		return c.send(v.Response)
	case sasl.Reject:
		c.reportAuthFailure(v.Err)
		_, _ = c.send(v.Response) // the connection ends either way
		return LoginFailed, v.Err
	default:
		return c.explain(v.Err)
	}
}

// reportAuthFailure reports and delays a failed authentication once, even if its mechanism rejects in two steps.
func (c *conn) reportAuthFailure(err error) {
	if !c.rejected {
		c.rejected = true
		c.listener.SASL.Report(&c.info, c.session.Login(), err)
		c.delayFailure()
	}
}

var errLoginPanicked = errors.New("panic during authentication")

// verdictOn passes a frame to the SASL session. It turns a panic into a decision to close the connection.
func (c *conn) verdictOn(frame []byte) (v sasl.Decision) {
	defer func() {
		if p := recover(); p != nil {
			v = sasl.Decision{Action: sasl.Close, Err: fmt.Errorf("%w: %v\n%s", errLoginPanicked, p, debug.Stack())}
		}
	}()
	return c.session.Receive(frame, c.srv.opts.Now())
}

// explain maps an error from the SASL session to a close reason.
func (c *conn) explain(err error) (CloseReason, error) {
	switch {
	case errors.Is(err, errLoginPanicked):
		return HandlerPanicked, err
	case errors.Is(err, sasl.ErrExpired):
		return SessionExpired, err
	}
	return NotAuthenticated, fmt.Errorf("%w; clients of this listener need security.protocol=%s", err,
		c.info.SecurityProtocol)
}

// delayFailure slows down the guessing of passwords. The connection still counts against the connection limits
// in the meantime. The delay does not count against the authentication deadline, which may be shorter.
func (c *conn) delayFailure() {
	c.endLogin()
	c.srv.opts.Sleep(c.srv.stopping, c.listener.SASL.FailureDelay)
	c.beginLogin()
}

// withSize returns a copy of frame with the size prefix, or nil for nil.
func withSize(frame []byte) []byte {
	if frame == nil {
		return nil
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// send writes bytes directly, bypassing the response queue, which must be empty.
func (c *conn) send(b []byte) (CloseReason, error) {
	err := c.out.bytes(b)
	if err == nil {
		err = c.out.flush()
	}
	if err != nil {
		return writeReason(err), err
	}
	return 0, nil
}
