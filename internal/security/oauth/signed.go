package oauth

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// SignedValidator accepts the tokens that an identity provider has signed.
//
// Kafka's equivalent is BrokerJwtValidator.
type SignedValidator struct {
	// Keys returns the current keys without waiting for the network. id is the token's key id, or "".
	Keys                     func(id string) Keys
	Issuer                   string   // empty to accept any issuer
	Audiences                []string // empty to accept any audience
	SubjectClaim, ScopeClaim string
	Skew                     time.Duration
}

// Validate is a [Validator].
func (s SignedValidator) Validate(token string, now time.Time) (Identity, error) {
	d, err := decode(token)
	id := Identity{Subject: trim(d.claims.text(s.SubjectClaim)), Expires: d.expires}
	if err != nil {
		return id, err
	}
	keyID := d.header.text("kid")
	if err = s.Keys(keyID).verify(d); err == nil {
		err = s.checkClaims(d, id.Subject, now)
	}
	if err != nil {
		return id, fmt.Errorf("%w (issuer %.128q)", err, d.claims.text("iss"))
	}
	return id, nil
}

func (s SignedValidator) checkClaims(d unverifiedToken, subject string, now time.Time) error {
	audiences := d.claims.texts("aud")
	expected := func(audience string) bool { return slices.Contains(s.Audiences, audience) }
	switch {
	case subject == "":
		return fmt.Errorf("the token has no %s claim", s.SubjectClaim)
	case !d.claims.isText("sub") || !d.claims.isText("iss") || !d.claims.isText("jti"):
		return errors.New("sub, iss or jti of the token is not a string")
	case d.issued.IsZero():
		return errors.New("the token has no iat claim")
	case s.Issuer != "" && d.claims.text("iss") != s.Issuer:
		return errors.New("the token is not from sasl.oauthbearer.expected.issuer")
	case len(s.Audiences) > 0 && !slices.ContainsFunc(audiences, expected):
		return fmt.Errorf("the token's audience %.128q is not in sasl.oauthbearer.expected.audience", audiences)
	case !distinct(d.claims.texts(s.ScopeClaim)):
		return fmt.Errorf("the token's %s claim has an empty or repeated value", s.ScopeClaim)
	}
	return d.checkPeriod(d.notBefore, now, s.Skew)
}

// distinct reports whether no scope is blank or repeated.
func distinct(scopes []string) bool {
	seen := map[string]bool{"": true} // a blank scope counts as a repetition of this entry
	for _, scope := range scopes {
		seen[trim(scope)] = true
	}
	return len(seen) == len(scopes)+1
}
