package storage

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"hash"
	"maps"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config/provider"
	"tidemark/internal/security/sasl"
)

type scramMechanism struct {
	id       int8
	javaName string
	digest   func() hash.Hash
}

var scramMechanisms = map[string]scramMechanism{
	"SCRAM-SHA-256": {controller.ScramSHA256, "SCRAM_SHA_256", sha256.New},
	"SCRAM-SHA-512": {controller.ScramSHA512, "SCRAM_SHA_512", sha512.New},
}

var scramFields = []string{"name", "salt", "iterations", "password", "saltedpassword"}

// scramUser is a value of --add-scram.
type scramUser struct {
	controller.ScramUpsertion
	mechanismName   string
	hasTwoPasswords bool // both password and saltedpassword
}

// parseScram parses a value of --add-scram. Unlike Kafka's errors, its errors replace possible secrets with [hidden].
func parseScram(text string, providers *provider.Set) (*scramUser, error) {
	name, list, found := strings.Cut(strings.TrimSpace(text), "=")
	mechanism, known := scramMechanisms[name]
	switch {
	case !found:
		return nil, terseError("Failed to find equals sign in SCRAM argument '[hidden]'")
	case !known:
		return nil, tersef("The add-scram mechanism %s is not supported.", name)
	case !strings.HasPrefix(list, "["):
		return nil, terseError("Expected configuration string to start with [")
	case !strings.HasSuffix(list, "]"):
		return nil, terseError("Expected configuration string to end with ]")
	}
	fields, err := splitScramFields(list[1 : len(list)-1])
	if err != nil {
		return nil, err
	}
	if password, given := fields["password"]; given {
		if fields["password"], err = providers.Fill("the password of --add-scram", password); err != nil {
			return nil, err
		}
		if fields["password"] == "" {
			return nil, terseError("The placeholder in the password of --add-scram has an empty value")
		}
	}
	credential, err := mechanism.credential(fields)
	if err != nil {
		return nil, err
	}
	return &scramUser{ScramUpsertion: credential, mechanismName: name,
		hasTwoPasswords: fields["password"] != "" && fields["saltedpassword"] != ""}, nil
}

const commaAdvice = "tidemark: a comma ends a component, even between quotes; " +
	"for such a password, give salt and saltedpassword"

func splitScramFields(list string) (map[string]string, error) {
	fields := map[string]string{}
	for field := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		key, value, found := strings.Cut(field, "=")
		if !found {
			return nil, terseError("No equals sign found in SCRAM component: [hidden]\n" + commaAdvice)
		}
		insidePassword := strings.HasPrefix(fields["password"], `"`) // its closing quote is still to come
		if insidePassword && !slices.Contains(scramFields, key) {
			return nil, terseError("Unknown SCRAM configurations: [hidden]\n" + commaAdvice)
		}
		if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
			value = value[1 : len(value)-1]
		}
		fields[key] = value
	}
	return fields, checkScramFields(fields)
}

func checkScramFields(fields map[string]string) error {
	has := func(key string) bool {
		_, ok := fields[key]
		return ok
	}
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(fields)),
		func(key string) bool { return slices.Contains(scramFields, key) })
	switch {
	case fields["name"] == "":
		return terseError("You must supply 'name' to add-scram")
	case fields["password"] == "" && (has("password") || fields["saltedpassword"] == ""):
		return terseError("You must supply one of 'password' or 'saltedpassword' to add-scram")
	case !has("password") && !has("salt"):
		return terseError("You must supply 'salt' with 'saltedpassword' to add-scram")
	case len(unknown) > 0:
		return terseError("Unknown SCRAM configurations: " + strings.Join(unknown, ", "))
	}
	return nil
}

// credential builds a credential from the fields of --add-scram. Without a salt, it generates one. If both password and
// saltedpassword are given, it uses password.
func (m scramMechanism) credential(fields map[string]string) (c controller.ScramUpsertion, err error) {
	c = controller.ScramUpsertion{User: fields["name"], Mechanism: m.id, Salt: sasl.Salt(rand.Text()),
		Iterations: controller.MinScramIterations}
	if text, given := fields["salt"]; given {
		if c.Salt, err = decodeBase64(text); err != nil {
			return c, terseError("Failed to decode given salt: [hidden]")
		}
	}
	if text, given := fields["iterations"]; given {
		if c.Iterations, err = m.parseIterations(text); err != nil {
			return c, err
		}
	}
	if password, given := fields["password"]; given {
		c.SaltedPassword, err = pbkdf2.Key(m.digest, password, c.Salt, int(c.Iterations), m.digest().Size())
		return c, err
	}
	if c.SaltedPassword, err = decodeBase64(fields["saltedpassword"]); err != nil {
		return c, terseError("Failed to decode given saltedPassword: [hidden]")
	}
	return c, nil
}

func (m scramMechanism) parseIterations(text string) (int32, error) {
	const outOfRange = "The 'iterations' value must be %s %d for add-scram using %s"
	n, err := strconv.ParseInt(text, 10, 32)
	switch {
	case err != nil && strings.Contains(text, "="): // a comma is missing, so the password may follow
		return 0, terseError("Failed to parse iterations count: [hidden]")
	case err != nil:
		return 0, terseError("Failed to parse iterations count: " + text)
	case n < controller.MinScramIterations:
		return 0, tersef(outOfRange, ">=", controller.MinScramIterations, m.javaName)
	case n > controller.MaxScramIterations:
		return 0, tersef(outOfRange, "<=", controller.MaxScramIterations, m.javaName)
	}
	return int32(n), nil
}

// decodeBase64 accepts text with or without padding, as Java does.
func decodeBase64(text string) ([]byte, error) {
	if strings.HasSuffix(text, "=") {
		return base64.StdEncoding.DecodeString(text)
	}
	return base64.RawStdEncoding.DecodeString(text)
}
