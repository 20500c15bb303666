package tokens

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/test/harness/proc"
)

// conn sends requests exactly as a test writes them, without retries.
type conn struct {
	t   *testing.T
	net net.Conn
}

func dial(t *testing.T, addr string) conn {
	nc, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return conn{t, nc}
}

func (c conn) try(request kmsg.Request) (kmsg.Response, error) {
	check(c.t, c.net.SetDeadline(time.Now().Add(proc.Patience)))
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID("test"))
	if _, err := c.net.Write(formatter.AppendRequest(nil, request, 1)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(c.net, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame, header := make([]byte, size), 4
	if _, err := io.ReadFull(c.net, frame); err != nil {
		return nil, err
	}
	if request.IsFlexible() {
		header++
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(frame[header:])
}

func (c conn) do(request kmsg.Request) kmsg.Response {
	c.t.Helper()
	response, err := c.try(request)
	check(c.t, err)
	return response
}

// login runs a mechanism and describes the outcome.
func (c conn) login(mechanism sasl.Mechanism) string {
	c.do(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()})
	session, message, err := mechanism.Authenticate(c.t.Context(), "")
	check(c.t, err)
	var done bool
	for {
		response, err := c.try(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message})
		if err != nil {
			return "closed"
		}
		r := response.(*kmsg.SASLAuthenticateResponse)
		if r.ErrorCode != 0 {
			return fmt.Sprint(r.ErrorCode, " ", *r.ErrorMessage)
		}
		done, message, err = session.Challenge(r.SASLAuthBytes)
		check(c.t, err)
		if done {
			return fmt.Sprintf("accepted, session of %s, %s", hours(r.SessionLifetimeMillis), c.whoAmI())
		}
	}
}

// whoAmI asks for a token with an invalid renewer, because the refusal names the caller.
func (c conn) whoAmI() string {
	response, err := c.try(&kmsg.CreateDelegationTokenRequest{Version: 3,
		Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group"}}})
	if err != nil {
		return "then closed"
	}
	return fmt.Sprintf("as %q", response.(*kmsg.CreateDelegationTokenResponse).PrincipalName)
}

const hourMs = 3_600_000

// hours rounds away the time that a test takes.
func hours(ms int64) string { return fmt.Sprintf("%d h", (ms+hourMs/2)/hourMs) }
