package oauth

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/go-jose/go-jose/v4"

	"tidemark/internal/textfile"
)

const minRSABits = 2048

// algorithms lists the accepted signatures. The library uses a key only for algorithms of that key's type.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512,
	jose.ES256, jose.ES384, jose.ES512, jose.EdDSA, jose.HS256, jose.HS384, jose.HS512}

// Keys are the keys with which an identity provider signs tokens.
type Keys []jose.JSONWebKey

// ParseKeys reads a JSON Web Key Set. It skips the keys that cannot check a signature, because providers publish keys
// for other purposes in the same set. The result may be empty.
func ParseKeys(data []byte) (Keys, error) {
	text, err := textfile.Decode(data)
	if err != nil {
		return nil, err
	}
	var set struct{ Keys []object }
	if err := json.Unmarshal([]byte(text), &set); err != nil || set.Keys == nil {
		return nil, errors.New(`it is not a JSON Web Key Set of the form {"keys":[…]}; use the provider's jwks_uri`)
	}
	var keys Keys
	for _, fields := range set.Keys {
		if key, ok := signingKey(fields); ok {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func signingKey(fields object) (key jose.JSONWebKey, ok bool) {
	// Private halves and certificates play no part, so a flaw in them must not disqualify the key.
	for _, name := range []string{"d", "x5c", "x5t", "x5t#S256", "x5u"} {
		delete(fields, name)
	}
	data, err := json.Marshal(fields)
	if err != nil || key.UnmarshalJSON(data) != nil {
		return key, false
	}
	if public, ok := key.Key.(*rsa.PublicKey); ok && public.N.BitLen() < minRSABits {
		return key, false
	}
	verifies := fields["key_ops"] == nil || slices.Contains(fields.texts("key_ops"), "verify")
	return key, verifies && (key.Use == "" || key.Use == "sig")
}

// Has reports whether a key has this id.
func (k Keys) Has(id string) bool {
	return slices.ContainsFunc(k, func(key jose.JSONWebKey) bool { return key.KeyID == id })
}

// verify checks the signature with the keys that have this id, or with all keys if id is empty.
func (k Keys) verify(token, id string) error {
	signature, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return errors.New("the token is not signed with a supported algorithm")
	}
	if id != "" && !k.Has(id) {
		return fmt.Errorf("the key set has no usable key %.64q", id)
	}
	for _, key := range k {
		if id != "" && key.KeyID != id {
			continue
		}
		if _, err := signature.Verify(key.Key); err == nil {
			return nil
		}
	}
	return errors.New("the token's signature is wrong")
}
