package sasl

import "time"

// Mechanism is one way to log in. It must be safe for concurrent use.
type Mechanism interface {
	// Start begins the login of one client.
	Start() Exchange
}

// Exchange is the server side of one login.
type Exchange interface {
	// Step takes the client's next message, which is valid only during the call. It is not called again after an error
	// or after the step that is Done.
	//
	// An error refuses the login. It goes to the audit log, so it must not hold a secret. The client gets the text of
	// a [*Refusal], and a general text for any other error.
	Step(message []byte, now time.Time) (Step, error)
}

// Step is the outcome of one message.
type Step struct {
	// Answer goes to the client. After a SaslHandshake v0, nil sends nothing and an empty slice sends an empty frame.
	Answer []byte
	Done   bool // the client has logged in
	// User is the name of the principal if the step is Done. Before that, and with an error, it is the name that the
	// client claims, if there is one.
	User    string
	Expires time.Time // the end of the credential; zero for never
	Token   bool      // the credential is a delegation token
	// Refused means that Answer announces this refusal, which the next step returns as its error.
	Refused error
}

// Refusal refuses a login with a text for the client.
type Refusal struct {
	Text   string // for the client
	Reason string // for the audit log; "" if Text says it all
}

// Error returns the reason.
func (r *Refusal) Error() string {
	if r.Reason != "" {
		return r.Reason
	}
	return r.Text
}

var errOtherAuthorizationID = &Refusal{
	Text: "Authentication failed: Client requested an authorization id that is different from username"}
