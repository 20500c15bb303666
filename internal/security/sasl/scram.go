package sasl

import (
	"cmp"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"hash"
	"math/big"
	"time"
)

// For an unknown name, the server sends a fake salt with 4,096 iterations. A real user can still be told from a fake
// one if it has another iteration count, or a salt that the kafka-* tools did not generate.

// The SCRAM mechanisms, numbered as in the metadata.
const (
	ScramSHA256 int8 = 1
	ScramSHA512 int8 = 2
)

const minIterations = 4096

// Credential holds the keys that a server keeps in place of a SCRAM password.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
	User                       string    // the name of the principal; for a delegation token, its owner
	Expires                    time.Time // zero if the credential does not expire
}

// NewCredential derives the keys of a password with the lowest number of iterations. salt must have at least 16 bytes.
func NewCredential(mechanism int8, password string, salt []byte) Credential {
	s := &Scram{Mechanism: mechanism}
	stored := s.newHash()
	salted, err := pbkdf2.Key(s.newHash, password, salt, minIterations, stored.Size())
	if err != nil {
		panic(err)
	}
	stored.Write(s.sign(salted, "Client Key"))
	return Credential{Salt: salt, StoredKey: stored.Sum(nil), ServerKey: s.sign(salted, "Server Key"),
		Iterations: minIterations}
}

// Credentials finds the credential of a user. If token is set, name is the id of a delegation token instead.
type Credentials func(mechanism int8, name string, token bool) (Credential, bool)

// Scram is the mechanism SCRAM-SHA-256 or SCRAM-SHA-512, without channel binding.
type Scram struct {
	Mechanism   int8
	Credentials Credentials
	// Nonce returns an unpredictable text of letters and digits.
	Nonce func() string
	// DecoyKey returns the secret from which the salts of unknown users are derived.
	DecoyKey func() []byte
}

// Start implements [Mechanism].
func (s *Scram) Start() Exchange { return &scramExchange{scram: s} }

func (s *Scram) newHash() hash.Hash {
	if s.Mechanism == ScramSHA512 {
		return sha512.New()
	}
	return sha256.New()
}

func (s *Scram) sign(key []byte, text string) []byte {
	mac := hmac.New(s.newHash, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// Salt turns a secret seed into a salt of the form that Kafka's tools use: a number of 130 bits in base 36. Salts of
// any other form would distinguish real users from unknown ones.
func Salt(seed string) []byte {
	random := sha256.Sum256([]byte(seed))
	number := new(big.Int).SetBytes(random[:])
	return number.Rsh(number, 256-130).Append(nil, 36)
}

// lookUp returns the credential for a login. If there is no usable one, it returns the reason and a decoy, so that the
// client fails only at its proof and cannot learn which users exist.
func (s *Scram) lookUp(first clientFirst, now time.Time) (Credential, error) {
	seed := s.sign(s.DecoyKey(), fmt.Sprint(first.token, " ", first.name))
	decoy := Credential{Salt: Salt(string(seed)), Iterations: minIterations}
	c, found := s.Credentials(s.Mechanism, first.name, first.token)
	switch {
	case !found && first.token:
		return decoy, errors.New("unknown delegation token")
	case !found:
		return decoy, errors.New("unknown user, or no credential for this mechanism")
	case c.Iterations < minIterations:
		return decoy, fmt.Errorf("the credential has %d iterations, the minimum is %d", c.Iterations, minIterations)
	case !c.Expires.IsZero() && !now.Before(c.Expires):
		return decoy, errors.New("the delegation token has expired")
	}
	return c, nil
}

// scramExchange is one authentication: the client sends its name, gets a challenge, and proves that it knows the
// password.
type scramExchange struct {
	scram     *Scram
	first     clientFirst
	nonce     string // the client's nonce followed by the server's
	challenge string // "" until the first message is answered
}

// Step implements [Exchange].
func (x *scramExchange) Step(message []byte, now time.Time) (Step, error) {
	switch {
	case len(message) > maxScramMessage:
		return Step{}, fmt.Errorf("SCRAM message of %d bytes, the limit is %d", len(message), maxScramMessage)
	case x.challenge == "":
		return x.begin(string(message), now)
	}
	return x.finish(string(message), now)
}

// begin responds to the client's first message with the challenge: the nonce, the salt and the number of iterations.
func (x *scramExchange) begin(message string, now time.Time) (step Step, err error) {
	if x.first, err = parseClientFirst(message); err != nil {
		return step, err
	}
	step.User = x.first.name
	if id := x.first.authorizationID; id != "" && id != x.first.name {
		return step, errOtherAuthorizationID
	}
	c, _ := x.scram.lookUp(x.first, now) // finish reports the error
	x.nonce = x.first.nonce + x.scram.Nonce()
	x.challenge = fmt.Sprintf("r=%s,s=%s,i=%d", x.nonce, base64.StdEncoding.EncodeToString(c.Salt), c.Iterations)
	step.Response = []byte(x.challenge)
	return step, nil
}

// finish checks the proof. It looks the credential up again, because the user may have been deleted in the meantime.
func (x *scramExchange) finish(message string, now time.Time) (Step, error) {
	final, err := parseClientFinal(message)
	if err != nil {
		return Step{}, err
	}
	// librdkafka before 2.6.1 prepends its own nonce a second time. The proof still covers the server's nonce.
	if final.nonce != x.nonce && final.nonce != x.first.nonce+x.nonce {
		return Step{}, errors.New("the final SCRAM message has a different nonce than the challenge")
	}
	c, unusable := x.scram.lookUp(x.first, now)
	transcript := x.first.bare + "," + x.challenge + "," + final.withoutProof
	if err := cmp.Or(unusable, x.scram.verify(c, transcript, final.proof)); err != nil {
		return Step{}, err
	}
	response := base64.StdEncoding.AppendEncode([]byte("v="), x.scram.sign(c.ServerKey, transcript))
	step := Step{Response: response, Done: true, User: c.User, Expires: c.Expires}
	if x.first.token {
		step.TokenID = x.first.name
	}
	return step, nil
}

// verify recovers the client's key from its proof and compares the key's hash with the stored one.
func (s *Scram) verify(c Credential, transcript string, proof []byte) error {
	key := s.sign(c.StoredKey, transcript)
	if len(proof) != len(key) {
		return errMalformedScram
	}
	subtle.XORBytes(key, key, proof)
	h := s.newHash()
	h.Write(key)
	if !hmac.Equal(h.Sum(nil), c.StoredKey) {
		return errors.New("wrong password")
	}
	return nil
}
