package listeners

import (
	"fmt"
	"strings"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/security/oauth"
	"tidemark/internal/security/sasl"
)

const (
	serverHandlerKey = "sasl.server.callback.handler.class"
	validatorHandler = ".OAuthBearerValidatorCallbackHandler"
	unsecuredKey     = "tidemark.oauth.unsecured"
	issuerKey        = "sasl.oauthbearer.expected.issuer"
	audienceKey      = "sasl.oauthbearer.expected.audience"
	anyIssuerKey     = "sasl.oauthbearer.allow.unverified.issuer"
	anyAudienceKey   = "sasl.oauthbearer.allow.unverified.audience"
)

// oauthBearer sets up authentication with tokens from an identity provider.
func (m mechanisms) oauthBearer(settings config.ListenerSettings, modules []jaas.Module) (sasl.Mechanism, error) {
	options, _ := moduleOptions(modules, oauth.LoginModule)
	if !strings.HasSuffix(settings.Text(serverHandlerKey), validatorHandler) {
		return m.unsecuredBearer(settings, options)
	}
	if err := checkExpectedClaims(settings); err != nil {
		return nil, err
	}
	keys, err := m.signingKeys(settings, options)
	if err != nil {
		return nil, err
	}
	signed := oauth.SignedValidator{
		Keys:         keys,
		Issuer:       settings.Text(issuerKey),
		Audiences:    settings.List(audienceKey),
		SubjectClaim: settings.Text("sasl.oauthbearer.sub.claim.name"),
		ScopeClaim:   settings.Text("sasl.oauthbearer.scope.claim.name"),
		Skew:         time.Duration(settings.Long("sasl.oauthbearer.clock.skew.seconds")) * time.Second,
	}
	return oauth.Validator(signed.Validate), nil
}

// checkExpectedClaims requires an issuer and an audience, as Kafka 4.4 does. An identity provider may sign the tokens
// of many tenants and services with the same keys.
func checkExpectedClaims(settings config.ListenerSettings) error {
	var missing, waivers []string
	if settings.Text(issuerKey) == "" && !settings.Bool(anyIssuerKey) {
		missing, waivers = append(missing, settings.Key(issuerKey)), append(waivers, settings.Key(anyIssuerKey)+"=true")
	}
	if len(settings.List(audienceKey)) == 0 && !settings.Bool(anyAudienceKey) {
		missing, waivers = append(missing, settings.Key(audienceKey)), append(waivers, settings.Key(anyAudienceKey)+"=true")
	}
	if missing == nil {
		return nil
	}
	return fmt.Errorf("it would accept tokens that were meant for other services: set %s, or to accept such tokens, %s",
		strings.Join(missing, " and "), strings.Join(waivers, " and "))
}

// unsecuredBearer accepts unsigned tokens. That is Kafka's default, but here it must be enabled explicitly.
func (m mechanisms) unsecuredBearer(settings config.ListenerSettings,
	options map[string]string) (sasl.Mechanism, error) {
	if !settings.Bool(unsecuredKey) {
		return nil, fmt.Errorf("without a validator, any client could authenticate as any user with an unsigned token: set "+
			"%s=org.apache.kafka.common.security.oauthbearer%s and %s, or for tests %s=true",
			settings.OwnKey(serverHandlerKey), validatorHandler, jwksKey, unsecuredKey)
	}
	m.log.Warn("OAUTHBEARER accepts unsigned tokens: any client can authenticate as any user",
		"key", settings.Key(unsecuredKey))
	return oauth.Unsecured(options)
}
