package listeners

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"strings"
	"sync"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/sasl"
)

// scramUsers finds the SCRAM credentials of users and delegation tokens in the metadata.
type scramUsers struct {
	image     func() *metadata.Image
	secret    func() []byte
	tokens    config.DelegationTokens
	tokenKeys sync.Map // the sasl.Credential of each tokenLogin
}

// tokenLogin is a key of scramUsers.tokenKeys.
type tokenLogin struct {
	id        string
	mechanism int8
}

func (u *scramUsers) scram(mechanism int8) sasl.Mechanism {
	return &sasl.Scram{Mechanism: mechanism, Credentials: u.credential, Nonce: rand.Text,
		DecoyKey: sync.OnceValue(u.decoyKey)} // new log directories get their ids after the listeners are prepared
}

// decoyKey returns the secret from which SCRAM derives fake salts for unknown users. Like real salts, they must be the
// same on all listeners and across restarts.
func (u *scramUsers) decoyKey() []byte {
	if secret := u.secret(); secret != nil {
		return secret
	}
	for c := range u.image().ScramCredentials() {
		return c.ServerKey
	}
	return []byte(rand.Text())
}

// credential implements [sasl.Credentials].
func (u *scramUsers) credential(mechanism int8, name string, token bool) (sasl.Credential, bool) {
	if token {
		return u.tokenCredential(mechanism, name)
	}
	c := u.image().ScramCredential(name, mechanism)
	if c == nil {
		return sasl.Credential{}, false
	}
	return sasl.Credential{User: name, Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
		Iterations: c.Iterations}, true
}

// tokenCredential returns the SCRAM credential of a delegation token. Deriving the keys takes milliseconds, so it
// happens at the token's first use and not at startup.
func (u *scramUsers) tokenCredential(mechanism int8, id string) (sasl.Credential, bool) {
	token := u.image().DelegationToken(id)
	if !u.tokens.Enabled() || token == nil {
		return sasl.Credential{}, false
	}
	derived, ok := u.tokenKeys.Load(tokenLogin{id, mechanism})
	if !ok {
		password := base64.StdEncoding.EncodeToString(controller.TokenHMAC(u.tokens.Secret, id))
		derived = sasl.NewCredential(mechanism, password, sasl.Salt("salt of "+password))
		u.tokenKeys.Store(tokenLogin{token.TokenID, mechanism}, derived)
	}
	credential := derived.(sasl.Credential)
	_, credential.User, _ = strings.Cut(token.Owner, ":")
	credential.Expires = time.UnixMilli(token.ExpirationTimestamp)
	return credential, true
}

// forgetTokenKeys drops the keys of the tokens that the metadata no longer has.
func (u *scramUsers) forgetTokenKeys() {
	for key := range u.tokenKeys.Range {
		if u.image().DelegationToken(key.(tokenLogin).id) == nil {
			u.tokenKeys.Delete(key)
		}
	}
}

// revoked returns an error if a client has authenticated with a SCRAM credential that no longer exists.
func (u *scramUsers) revoked(login sasl.Login) error {
	mechanism, isSCRAM := scramMechanisms[login.Mechanism]
	switch {
	case !isSCRAM:
	case login.TokenID != "" && u.image().DelegationToken(login.TokenID) == nil:
		return errors.New("the delegation token was removed")
	case login.TokenID == "" && u.image().ScramCredential(login.User, mechanism) == nil:
		return errors.New("the SCRAM user was deleted")
	}
	return nil
}

// DeletedBy returns a function that reports whether a change of the metadata has deleted the credential of a login,
// even if it has also created a new one.
func DeletedBy(d *metadata.Delta) func(sasl.Login) bool {
	return func(login sasl.Login) bool {
		mechanism, isSCRAM := scramMechanisms[login.Mechanism]
		return isSCRAM && login.TokenID == "" && d.RemovedScramCredential(login.User, mechanism)
	}
}
