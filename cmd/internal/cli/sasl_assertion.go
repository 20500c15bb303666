package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"

	"tidemark/internal/java/textfile"
	"tidemark/internal/security/keystore"
)

const (
	assertionPrefix  = "sasl.oauthbearer.assertion."
	assertionKeyFile = assertionPrefix + "private.key.file"
)

// assertion returns the source of the tokens with which the client proves its identity to the provider.
func (l login) assertion() (tokenSource, error) {
	if name := l.setting(assertionPrefix + "file"); name != "" {
		return tokenFile(assertionPrefix+"file", name)
	}
	if l.setting(assertionKeyFile) == "" {
		return nil, optionRequired(assertionKeyFile)
	}
	return l.signAssertion, nil
}

// assertionTemplate is the content of sasl.oauthbearer.assertion.template.file.
type assertionTemplate struct {
	Header  map[jose.HeaderKey]any
	Payload map[string]any
}

func (l login) signAssertion(context.Context) (string, error) {
	var template assertionTemplate
	if name := l.setting(assertionPrefix + "template.file"); name != "" {
		text, err := textfile.Read(name)
		if err = cmp.Or(err, json.Unmarshal([]byte(text), &template)); err != nil {
			return "", Fail(classKafka, "An error occurred parsing the OAuth assertion template file from %s: %s", name, err)
		}
	}
	claims, err := l.assertionClaims(template)
	if err != nil {
		return "", err
	}
	signature, err := l.sign(template, claims)
	if err != nil {
		return "", Fail(classKafka, "An error occurred generating the OAuth assertion private key from %s: %s",
			l.setting(assertionKeyFile), err)
	}
	return signature.CompactSerialize()
}

// assertionClaims layers the settings, the template and the times, in that order.
func (l login) assertionClaims(template assertionTemplate) ([]byte, error) {
	const prefix = assertionPrefix + "claim."
	claims := map[string]any{}
	for _, name := range []string{"aud", "iss", "sub"} {
		if value := l.setting(prefix + name); value != "" {
			claims[name] = value
		}
	}
	maps.Copy(claims, template.Payload)
	after, err := l.number(prefix+"exp.seconds", "300")
	if err != nil {
		return nil, err
	}
	before, err := l.number(prefix+"nbf.seconds", "60")
	if err != nil {
		return nil, err
	}
	now := time.Now().Unix()
	claims["iat"], claims["exp"], claims["nbf"] = now, now+after, now-before
	if isTrue(l.setting(prefix + "jti.include")) {
		claims["jti"] = rand.Text()
	}
	return json.Marshal(claims)
}

func (l login) sign(template assertionTemplate, claims []byte) (*jose.JSONWebSignature, error) {
	text, err := textfile.Read(l.setting(assertionKeyFile))
	if err != nil {
		return nil, err
	}
	key, err := keystore.ParsePrivateKey([]byte(text), l.setting(assertionPrefix+"private.key.passphrase"))
	if err != nil {
		return nil, err
	}
	algorithm := jose.SignatureAlgorithm(strings.ToUpper(cmp.Or(l.setting(assertionPrefix+"algorithm"), "RS256")))
	delete(template.Header, "alg")
	options := &jose.SignerOptions{ExtraHeaders: template.Header}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, options.WithType("JWT"))
	if err != nil {
		return nil, fmt.Errorf("the key does not fit %salgorithm=%s", assertionPrefix, algorithm)
	}
	return signer.Sign(claims)
}
