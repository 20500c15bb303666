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
	"tidemark/test/harness/relay"
)

// logins is the part that logs in with what the legs before have stored: the password of a user, and tokens. It needs
// the part with [users] before it.
type logins struct {
	rl     *relay.Relay
	addr   string // of a listener with SCRAM
	tokens []kadm.DelegationToken
}

// as returns a client that has logged in.
func (p *logins) as(who scram.Auth) *kadm.Client {
	client := dial(p.rl.T, p.addr, kgo.SASL(who.AsSha256Mechanism()))
	eventually.NoError(p.rl.T, func() error { return client.Ping(p.rl.T.Context()) })
	return kadm.NewClient(client)
}

func (p *logins) user() *kadm.Client { return p.as(scram.Auth{User: "always", Pass: password}) }

func (p *logins) Check(*relay.Broker) {
	if p.rl.Leg == 1 {
		return
	}
	user := p.user()
	if !p.rl.AtLeast("3.6") {
		return
	}
	eventually.NoError(p.rl.T, func() error {
		found, err := user.DescribeDelegationTokens(p.rl.T.Context())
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

// Change ends the oldest of two tokens, renews the other, and makes a new one.
func (p *logins) Change(s *relay.Broker) {
	t, user := p.rl.T, p.user()
	if !p.rl.AtLeast("3.6") && s.Kafka {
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
	if (err == nil) != p.rl.AtLeast("3.6") {
		t.Fatalf("make a token: %v", err)
	}
	if err == nil {
		p.tokens = append(p.tokens, token)
	}
	p.Check(s)
}
