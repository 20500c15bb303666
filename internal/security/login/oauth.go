package login

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/security/oauth"
)

// The tools do not validate claims, and renew a token after 80% of its lifetime regardless of sasl.login.refresh.*.

const (
	oauthPackage    = securityPackage + "oauthbearer."
	loginHandlerKey = "sasl.login.callback.handler.class"
)

// tokenSource gets a new token or assertion.
type tokenSource func(context.Context) (string, error)

// bearer authenticates with OAUTHBEARER. It reuses a token for 80% of its remaining life, as Kafka's clients do by
// default.
type bearer struct {
	source     tokenSource
	extensions string
	now        func() time.Time

	mu      sync.Mutex
	token   string
	renewal time.Time // when to get a new token
}

// bearer sets up OAUTHBEARER and gets the first token. Tokens come from an identity provider or a file if the login
// handler is Kafka's OAuthBearerLoginCallbackHandler. Otherwise the client makes unsigned ones.
func (cc clientConfig) bearer() (_ sasl.Mechanism, err error) {
	b := &bearer{source: cc.unsecuredToken, now: cc.env.Now}
	prefix := "unsecuredLoginExtension_"
	if strings.HasSuffix(cc.setting(loginHandlerKey), ".OAuthBearerLoginCallbackHandler") {
		prefix = "extension_"
		if b.source, err = cc.retriever(); err != nil {
			return nil, setupError(fail(classConfig, "The class %s defined in the %s configuration encountered an error on "+
				"configure(): %s", cc.retrieverClass(), retrieverKey, err))
		}
	}
	if b.extensions, err = cc.extensions(prefix); err != nil {
		return nil, err
	}
	if _, err := b.current(context.Background(), b.now()); err != nil {
		return nil, loginError("%s", err)
	}
	return b, nil
}

// extensions returns the JAAS options with this prefix, in the form that they have in the first message.
func (cc clientConfig) extensions(prefix string) (text string, err error) {
	for _, option := range slices.Sorted(maps.Keys(cc.options)) {
		switch name, ok := strings.CutPrefix(option, prefix); {
		case !ok:
		case name == "auth" || !oauth.ValidKey(name):
			return "", loginError("Extension name %s is invalid", name)
		case !oauth.ValidValue(cc.options[option]):
			return "", loginError("Extension value for extension %s is invalid", name)
		default:
			text += name + "=" + cc.options[option] + "\x01"
		}
	}
	return text, nil
}

// current returns the token to authenticate with. If a renewal fails, the old token is used until it expires.
func (b *bearer) current(ctx context.Context, now time.Time) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Before(b.renewal) {
		return b.token, nil
	}
	token, err := b.source(ctx)
	if err == nil {
		b.token = token
		b.renewal = now.Add(oauth.Expiry(token).Sub(now) / 5 * 4)
	} else if !now.Before(oauth.Expiry(b.token)) {
		return "", err
	}
	return b.token, nil
}

// Name implements sasl.Mechanism.
func (*bearer) Name() string { return "OAUTHBEARER" }

// Authenticate implements sasl.Mechanism.
func (b *bearer) Authenticate(ctx context.Context, _ string) (sasl.Session, []byte, error) {
	token, err := b.current(ctx, b.now())
	return b, b.firstMessage(token), authenticationFailed(err)
}

// BearerSession starts an OAUTHBEARER exchange with a token that the caller has obtained.
func BearerSession(token string) (_ sasl.Session, firstMessage []byte) {
	b := new(bearer)
	return b, b.firstMessage(token)
}

func (b *bearer) firstMessage(token string) []byte {
	return []byte("n,,\x01auth=Bearer " + token + "\x01" + b.extensions + "\x01")
}

// Challenge implements sasl.Session. A non-empty message announces a rejection; once the client acknowledges it, the
// broker sends the error.
func (*bearer) Challenge(message []byte) (bool, []byte, error) {
	if len(message) == 0 {
		return true, nil, nil
	}
	return false, []byte{1}, nil
}

// unsecuredToken makes an unsigned token from the JAAS options.
//
// Kafka's equivalent is OAuthBearerUnsecuredLoginCallbackHandler.
func (cc clientConfig) unsecuredToken(context.Context) (string, error) {
	claims, err := cc.unsecuredClaims()
	if err != nil {
		return "", err
	}
	if name := cmp.Or(cc.options["unsecuredLoginPrincipalClaimName"], "sub"); claims[name] == nil {
		return "", badArgument("No principal name in JWT claim: %s. To get a token from an identity provider, set %s=%s",
			name, loginHandlerKey, oauthPackage+"OAuthBearerLoginCallbackHandler")
	}
	lifetime, err := strconv.ParseInt(cmp.Or(cc.options["unsecuredLoginLifetimeSeconds"], "3600"), 10, 64)
	if err != nil {
		return "", badArgument("unsecuredLoginLifetimeSeconds must be a number")
	}
	now := float64(cc.env.Now().Unix())
	claims["iat"], claims["exp"] = now, now+float64(lifetime)
	payload, err := json.Marshal(claims)
	encode := base64.RawURLEncoding.EncodeToString
	return encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + ".", err
}

func (cc clientConfig) unsecuredClaims() (claims map[string]any, err error) {
	claims = map[string]any{}
	for option, value := range cc.options {
		switch kind, name, _ := strings.Cut(option, "Claim_"); {
		case name == "iat" || name == "exp":
			return nil, badArgument("Cannot explicitly set the '%s' claim", name)
		case kind == "unsecuredLoginString":
			claims[name] = value
		case kind == "unsecuredLoginNumber":
			if claims[name], err = strconv.ParseFloat(value, 64); err != nil {
				return nil, badArgument("%s must be a number", option)
			}
		case kind == "unsecuredLoginList" && len(value) > 1: // the first character is the separator
			claims[name] = strings.Split(value[1:], value[:1])
		}
	}
	return claims, nil
}
