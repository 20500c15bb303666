//go:build oracle

package relay

import (
	"encoding/base64"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/test/harness/eventually"
)

// logins is the part that logs in with what the legs before have stored: the password of a user, and tokens. It needs
// the part with [users] before it.
type logins struct {
	w      *world
	addr   string // of a listener with SCRAM
	tokens []kadm.DelegationToken
}

// as returns a client that has logged in.
func (p *logins) as(who scram.Auth) *kadm.Client {
	client := dial(p.w.t, p.addr, kgo.SASL(who.AsSha256Mechanism()))
	eventually.NoError(p.w.t, func() error { return client.Ping(p.w.t.Context()) })
	return kadm.NewClient(client)
}

func (p *logins) user() *kadm.Client { return p.as(scram.Auth{User: "always", Pass: password}) }

func (p *logins) check(*server) {
	if p.w.legs == 1 {
		return
	}
	user := p.user()
	if !p.w.has("3.6") {
		return
	}
	eventually.NoError(p.w.t, func() error {
		found, err := user.DescribeDelegationTokens(p.w.t.Context())
		got := map[string]time.Time{}
		for _, token := range found {
			got[token.TokenID] = token.ExpiryTimestamp
		}
		for _, want := range p.tokens {
			if err != nil || len(got) != len(p.tokens) || !got[want.TokenID].Equal(want.ExpiryTimestamp) {
				return fmt.Errorf("got the tokens %+v (%v), want %+v", found, err, p.tokens)
			}
		}
		return nil
	})
	for _, token := range p.tokens {
		p.as(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true})
	}
}

// change ends the oldest of two tokens, renews the other, and makes a new one.
func (p *logins) change(s *server) {
	t, user := p.w.t, p.user()
	if !p.w.has("3.6") && s.kafka {
		return
	}
	if len(p.tokens) == 2 {
		if _, err := user.ExpireDelegationToken(t.Context(), p.tokens[0].HMAC, -time.Millisecond); err != nil {
			t.Fatalf("end a token: %v", err)
		}
		p.tokens = p.tokens[1:]
	}
	var err error
	for i, token := range p.tokens {
		if p.tokens[i].ExpiryTimestamp, err = user.RenewDelegationToken(t.Context(), token.HMAC, time.Hour); err != nil {
			t.Fatalf("renew a token: %v", err)
		}
	}
	token, err := user.CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{})
	if (err == nil) != p.w.has("3.6") {
		t.Fatalf("make a token: %v", err)
	}
	if err == nil {
		p.tokens = append(p.tokens, token)
	}
	p.check(s)
}
