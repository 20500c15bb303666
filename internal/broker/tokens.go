package broker

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/sasl"
)

// tokenLogin is a key of Broker.tokenKeys.
type tokenLogin struct {
	id        string
	mechanism int8
}

// tokenCredential returns the SCRAM credential of a delegation token. Deriving the keys takes milliseconds, so it
// happens at the token's first login and not at the start.
func (b *Broker) tokenCredential(mechanism int8, id string) (sasl.Credential, bool) {
	settings, token := b.static.Tokens(), b.credentialImage().DelegationToken(id)
	if !settings.Enabled() || token == nil {
		return sasl.Credential{}, false
	}
	derived, ok := b.tokenKeys.Load(tokenLogin{id, mechanism})
	if !ok {
		password := base64.StdEncoding.EncodeToString(controller.TokenHMAC(settings.Secret, id))
		derived = sasl.NewCredential(mechanism, password, sasl.Salt("salt of "+password))
		b.tokenKeys.Store(tokenLogin{token.TokenID, mechanism}, derived)
	}
	credential := derived.(sasl.Credential)
	_, credential.User, _ = strings.Cut(token.Owner, ":")
	credential.Expires = time.UnixMilli(token.ExpirationTimestamp)
	return credential, true
}

// watchTokens schedules the removal of expired delegation tokens.
func (b *Broker) watchTokens(context.Context) error {
	if settings := b.static.Tokens(); settings.Enabled() {
		b.scheduler.Every(settings.CheckInterval, settings.CheckInterval, func() {
			if b.member == nil || b.control != nil { // in a cluster, the controller removes them
				b.removeExpiredTokens()
			}
			b.forgetTokenKeys()
		})
		return nil
	}
	for range b.quorum.Image().DelegationTokens() {
		b.log.Warn("delegation tokens are stored, but no client can log in with them: set delegation.token.secret.key " +
			"to the value with which they were created")
		break
	}
	return nil
}

func (b *Broker) removeExpiredTokens() {
	command := controller.RemoveExpiredTokens{Now: time.Now().UnixMilli()}
	removed, err := quorum.Ask[int](context.Background(), b.door, command, auth.Anonymous)
	if err != nil && !errors.Is(err, quorum.ErrClosed) {
		b.log.Warn("expired delegation tokens could not be removed", "error", err)
	} else if removed > 0 {
		b.log.Info("removed expired delegation tokens", "tokens", removed)
	}
}

func (b *Broker) forgetTokenKeys() {
	for key := range b.tokenKeys.Range {
		if b.quorum.Image().DelegationToken(key.(tokenLogin).id) == nil {
			b.tokenKeys.Delete(key)
		}
	}
}
