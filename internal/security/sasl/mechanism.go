package sasl

import (
	"cmp"
	"time"
)

// Mechanism is a SASL mechanism. It must be safe for concurrent use.
type Mechanism interface {
	// Start begins to authenticate one client.
	Start() Exchange
}

// Exchange is the server side of one authentication.
type Exchange interface {
	// Step takes the client's next message, which is valid only during the call. It is not called again after an error
	// or after the step that is Done.
	//
	// An error rejects the authentication. It goes to the audit log, so it must not hold a secret. The client gets the
	// text of a [*Rejection], and a general text for any other error.
	Step(message []byte, now time.Time) (Step, error)
}

// Step is the outcome of one message.
type Step struct {
	// Response goes to the client. After a SaslHandshake v0, nil sends nothing and an empty slice sends an empty frame.
	Response []byte
	Done     bool // the client has authenticated
	// User is the name of the principal if the step is Done. Before that, and with an error, it is the name that the
	// client claims, if there is one.
	User    string
	Expires time.Time // when the credential expires; zero if it does not
	TokenID string    // "" unless the credential is a delegation token
	// Rejected is set if Response announces a rejection. The next step returns it as its error.
	Rejected error
}

// Rejection is an authentication failure with a message for the client.
type Rejection struct {
	Text   string // message sent to the client
	Reason string // message for the audit log; defaults to Text
}

// Error returns the reason.
func (r *Rejection) Error() string {
	return cmp.Or(r.Reason, r.Text)
}

var errOtherAuthorizationID = &Rejection{
	Text: "Authentication failed: Client requested an authorization id that is different from username"}
