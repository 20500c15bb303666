package sasl

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// The example of RFC 7677, section 3.
const (
	rfcClientNonce = "rOprNGfwEbeRWgbNEkqO"
	rfcServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcNonce       = rfcClientNonce + rfcServerNonce
	rfcSalt        = "W22ZaJ0SNY7soEsUEjb6gQ=="
	rfcFirst       = "n,,n=user,r=" + rfcClientNonce
	rfcChallenge   = "r=" + rfcNonce + ",s=" + rfcSalt + ",i=4096"
	rfcFinal       = "c=biws,r=" + rfcNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	rfcSignature   = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// rfcKeys returns the credential of the example, and the client's key.
var rfcKeys = sync.OnceValues(func() (Credential, []byte) {
	salt, _ := base64.StdEncoding.DecodeString(rfcSalt)
	salted, _ := pbkdf2.Key(sha256.New, "pencil", salt, 4096, sha256.Size)
	s := Scram{Mechanism: ScramSHA256}
	clientKey := s.sign(salted, "Client Key")
	stored := sha256.Sum256(clientKey)
	return Credential{Salt: salt, StoredKey: stored[:], ServerKey: s.sign(salted, "Server Key"),
		Iterations: 4096}, clientKey
})

// rfcScram knows "user", "weak" and the token "id", all with the password of the example.
func rfcScram() *Scram {
	return &Scram{Mechanism: ScramSHA256, DecoyKey: func() []byte { return []byte("key") },
		Nonce: func() string { return rfcServerNonce },
		Credentials: func(_ int8, name string, token bool) (Credential, bool) {
			c, _ := rfcKeys()
			if token {
				c.User, c.Expires = "owner", noon.Add(time.Hour)
				return c, name == "id"
			}
			c.User = name
			if name == "weak" {
				c.Iterations--
			}
			return c, name == "user" || name == "weak"
		}}
}

func TestScramExampleOfRFC(t *testing.T) {
	x := rfcScram().Start()
	if step, err := x.Step([]byte(rfcFirst), noon); err != nil || step.Done || string(step.Response) != rfcChallenge {
		t.Fatalf("got %s, %v", step.Response, err)
	}
	if step, err := x.Step([]byte(rfcFinal), noon); err != nil || !step.Done || string(step.Response) != rfcSignature {
		t.Fatalf("got %s, %v", step.Response, err)
	}
}

// The client knows the password in all cases.
func TestScramOutcomes(t *testing.T) {
	for _, c := range []struct {
		name, extension, nonce string
		later                  time.Duration // between challenge and proof
		want                   string        // the user, or a part of the error
	}{
		{"user", ",a=b,tokenauth=no", rfcNonce, 0, "as user"},
		{"user", "", rfcClientNonce + rfcNonce, 0, "as user"},
		{"user", "", rfcClientNonce, 0, "different nonce"},
		{"user", ",tokenauth=true", rfcNonce, 0, "unknown delegation token"},
		{"weak", "", rfcNonce, 0, "4095 iterations"},
		{"id", "", rfcNonce, 0, "unknown user"},
		{"id", ",tokenauth=TRUE", rfcNonce, 0, "as owner"},
		{"id", ",tokenauth=true", rfcNonce, time.Hour, "expired"},
	} {
		s, bare, final := rfcScram(), "n="+c.name+",r="+rfcClientNonce+c.extension, "c=biws,r="+c.nonce
		x := s.Start()
		challenge, err := x.Step([]byte("n,,"+bare), noon)
		if err != nil {
			t.Fatalf("%+v: refused before the proof: %v", c, err)
		}
		credential, clientKey := rfcKeys()
		proof := s.sign(credential.StoredKey, bare+","+string(challenge.Response)+","+final)
		subtle.XORBytes(proof, proof, clientKey)
		step, err := x.Step(base64.StdEncoding.AppendEncode([]byte(final+",p="), proof), noon.Add(c.later))
		got := "as " + step.User
		if err != nil {
			got = err.Error()
		}
		isToken := step.TokenID != ""
		if !strings.Contains(got, c.want) || isToken != (got == "as owner") || isToken == step.Expires.IsZero() {
			t.Errorf("%+v: got %+v, %v", c, step, err)
		}
	}
}

func TestDecoySaltsLookReal(t *testing.T) {
	salt := func(key, name string) string {
		s := rfcScram()
		s.DecoyKey = func() []byte { return []byte(key) }
		c, _ := s.lookUp(clientFirst{name: name}, noon)
		return string(c.Salt)
	}
	got := salt("k", "x")
	if got != salt("k", "x") || got == salt("k", "y") || got == salt("l", "x") {
		t.Error("a salt must depend on the key and the name, and on nothing else")
	}
	if !regexp.MustCompile(`^[0-9a-z]{24,26}$`).MatchString(got) {
		t.Errorf("%q differs from the salts of Kafka's tools", got)
	}
}

func FuzzScram(f *testing.F) {
	f.Add(rfcFirst, rfcFinal)
	f.Add("n,a=id,n=id,r=x,tokenauth=true", "c=,r=x"+rfcServerNonce+",a=b,p=")
	f.Add(rfcFirst+strings.Repeat("x", 2*maxScramMessage), "")
	f.Fuzz(func(t *testing.T, first, final string) {
		x := rfcScram().Start()
		step, err := x.Step([]byte(first), noon)
		if step.Done || len(step.Response) > maxScramMessage+100 {
			t.Fatalf("done: %v, with an answer of %d bytes", step.Done, len(step.Response))
		}
		if err != nil {
			return
		}
		if step, err = x.Step([]byte(final), noon); err == nil && string(step.Response) != rfcSignature {
			t.Errorf("accepted another login than the example: %+v", step)
		}
	})
}
