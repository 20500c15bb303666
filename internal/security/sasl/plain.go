package sasl

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"time"
)

// plain holds a hash of each user's password, so that a comparison takes the same time for passwords of any length.
type plain map[string][sha256.Size]byte

// Plain returns the mechanism PLAIN for the given passwords, by user.
func Plain(passwords map[string]string) Mechanism {
	p := make(plain, len(passwords))
	for user, password := range passwords {
		p[user] = sha256.Sum256([]byte(password))
	}
	return p
}

// LacksPlainUser reports whether m is the mechanism PLAIN, and has no password for a user.
func LacksPlainUser(m Mechanism, user string) bool {
	p, isPlain := m.(plain)
	_, known := p[user]
	return isPlain && !known
}

// ChangedPlainUsers returns the users of the mechanism PLAIN for whom passwords has another password, or none.
func ChangedPlainUsers(m Mechanism, passwords map[string]string) (users []string) {
	p, _ := m.(plain)
	for user, sum := range p {
		if password, kept := passwords[user]; !kept || sha256.Sum256([]byte(password)) != sum {
			users = append(users, user)
		}
	}
	return users
}

// Start implements [Mechanism].
func (p plain) Start() Exchange { return p }

// Step checks the only message: the authorization id, the user and the password, separated by zero bytes.
func (p plain) Step(message []byte, _ time.Time) (Step, error) {
	parts := bytes.SplitN(message, []byte{0}, 4) // Kafka stops counting at 4
	if len(parts) != 3 {
		return Step{}, &Rejection{Text: fmt.Sprintf("Invalid SASL/PLAIN response: expected 3 tokens, got %d", len(parts))}
	}
	id, user := string(parts[0]), string(parts[1])
	if err := p.check(user, parts[2]); err != nil {
		return Step{User: user}, err
	}
	if id != "" && id != user {
		return Step{User: user}, errOtherAuthorizationID
	}
	return Step{Response: []byte{}, Done: true, User: user}, nil
}

func (p plain) check(user string, password []byte) error {
	const invalid = "Authentication failed: Invalid username or password"
	want, known := p[user]
	got := sha256.Sum256(password)
	right := subtle.ConstantTimeCompare(got[:], want[:]) == 1
	switch {
	case user == "":
		return &Rejection{Text: "Authentication failed: username not specified"}
	case len(password) == 0:
		return &Rejection{Text: "Authentication failed: password not specified"}
	case !known:
		return &Rejection{Text: invalid, Reason: "unknown user"}
	case !right:
		return &Rejection{Text: invalid, Reason: "wrong password"}
	}
	return nil
}
