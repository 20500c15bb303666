// Package provider replaces the placeholders of Kafka's config.providers, such as ${env:NAME}, ${file:PATH:KEY} and
// ${dir:DIR:FILE}, in the settings of a broker or a client. No error quotes a value.
package provider

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"tidemark/internal/security/secretfile"
)

// A controller cannot know the providers of another node, so with --bootstrap-controller it stores a dynamic config
// even if its placeholder cannot be resolved. The running broker then ignores it and warns, and treats it as an
// unusable stored config at its next start.

// Key is the config that lists the provider names. It is also the prefix of each provider's settings.
const Key = "config.providers"

const (
	envClass       = "org.apache.kafka.common.config.provider.EnvVarConfigProvider"
	fileClass      = "org.apache.kafka.common.config.provider.FileConfigProvider"
	directoryClass = "org.apache.kafka.common.config.provider.DirectoryConfigProvider"
)

// maxFilled limits the bytes that one Set fills in, since a few placeholders could repeat a large value.
const maxFilled = 16 << 20

// System gives providers access to environment variables and files.
type System struct {
	LookupEnv func(name string) (string, bool)
	ReadFile  func(path string) ([]byte, error)
}

// LocalSystem returns the environment of this process and the files of this machine.
func LocalSystem() System { return System{os.LookupEnv, secretfile.Read} }

// source returns the value for a placeholder. If there is none, the error is a missingError.
type source func(path, name string) (string, error)

type missingError string

func (e missingError) Error() string { return string(e) }

// Set holds the providers declared in one configuration. It is not safe for concurrent use.
type Set struct {
	sources map[string]source
	filled  int // the bytes filled in so far; see maxFilled
}

// New returns the providers that props declares. On error, it still returns the usable ones.
func New(props map[string]string, system System) (*Set, error) {
	s := &Set{sources: map[string]source{}}
	var firstErr error
	for name := range strings.SplitSeq(props[Key], ",") {
		name = strings.TrimSpace(name)
		prefix := Key + "." + name + "."
		var from source
		var err error
		switch class := strings.TrimSpace(props[prefix+"class"]); class {
		case envClass:
			from, err = variables(props, prefix+"param.allowlist.pattern", system)
		case fileClass:
			from, err = files(props, prefix+"param.allowed.paths", system)
		case directoryClass:
			from, err = directories(props, prefix+"param.allowed.paths", system)
		case "":
			from = func(_, _ string) (string, error) { return "", missingError(prefix + "class is not set") }
		default:
			err = fmt.Errorf("%sclass=%s is not supported: use %s, %s or %s", prefix, class, envClass, fileClass,
				directoryClass)
		}
		firstErr = cmp.Or(firstErr, err)
		if err == nil && name != "" {
			s.sources[name] = from
		}
	}
	return s, firstErr
}

var placeholder = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[^}]*\}`) })

// opening matches the start of a placeholder that names a provider.
var opening = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\$\{[\w.-]+:`) })

// NamesProvider reports whether a text has a placeholder of the form ${PROVIDER:…}, even without its closing brace.
func NamesProvider(text string) bool { return opening().MatchString(text) }

var errNoProvider = errors.New("no provider in config.providers fills in its placeholder ${…}: declare the provider " +
	"and write ${PROVIDER:NAME}, or replace the placeholder. If the value really contains these characters, supply " +
	"it through a provider, whose values are used as they are")

// Fill replaces the placeholders in the value of a broker's key. A placeholder that cannot be resolved is an error,
// whereas Kafka uses its text as the value.
func (s *Set) Fill(key, text string) (string, error) {
	if !strings.Contains(text, "${") {
		return text, nil
	}
	hasProvider := func(found string) bool {
		name, _, hasColon := strings.Cut(found[len("${"):], ":")
		// In a principal mapping rule, ${NAME} refers to a group of the regular expression.
		return hasColon && s.sources[name] != nil || !hasColon && strings.HasSuffix(key, ".rules")
	}
	isUnclosed := NamesProvider(text[strings.LastIndex(text, "}")+1:])
	if isUnclosed || len(slices.DeleteFunc(placeholder().FindAllString(text, -1), hasProvider)) > 0 {
		return text, fmt.Errorf("cannot fill in %s: %w", key, errNoProvider)
	}
	return s.fill(key, text, true)
}

// fillKnown is like Fill, but as in Kafka, it leaves a placeholder with no provider or no value unchanged. Only in a
// secret is a missing value an error.
func (s *Set) fillKnown(key, text string) (string, error) { return s.fill(key, text, isSecret(key)) }

func (s *Set) fill(key, text string, needsValue bool) (string, error) {
	if len(s.sources) == 0 {
		return text, nil
	}
	var failed error
	filled := placeholder().ReplaceAllStringFunc(text, func(found string) string {
		value, err := s.lookUp(found)
		if err == nil {
			return value
		}
		if _, missing := errors.AsType[missingError](err); !missing || needsValue {
			failed = cmp.Or(failed, err)
		}
		return found
	})
	if failed != nil {
		return text, fmt.Errorf("cannot fill in %s: %w", key, failed)
	}
	return filled, nil
}

// lookUp returns the value of ${PROVIDER:NAME} or ${PROVIDER:PATH:NAME}.
func (s *Set) lookUp(found string) (string, error) {
	parts := strings.SplitN(found[len("${"):len(found)-len("}")], ":", 3)
	from := s.sources[parts[0]]
	if from == nil || len(parts) == 1 {
		return found, nil
	}
	if len(parts) == 2 {
		parts = slices.Insert(parts, 1, "")
	}
	value, err := from(parts[1], parts[2])
	if s.filled += len(value); s.filled > maxFilled {
		return "", fmt.Errorf("the placeholders expand to more than %d MiB", maxFilled>>20)
	}
	return value, err
}

// Resolve returns a copy of props with its placeholders resolved by the providers that it declares. On error, it still
// resolves as many as possible. It is for tools, which read only some of the settings, so it leaves the placeholders
// unchanged that Kafka's clients leave unchanged.
func Resolve(props map[string]string, system System) (map[string]string, error) {
	return resolve(props, system, (*Set).fillKnown)
}

// ResolveAll is like [Resolve], but fails unless it can resolve every placeholder in the keys that a broker reads.
func ResolveAll(props map[string]string, system System, isRead func(key string) bool) (map[string]string, error) {
	return resolve(props, system, func(s *Set, key, text string) (string, error) {
		if isRead(key) {
			return s.Fill(key, text)
		}
		return s.fillKnown(key, text)
	})
}

func resolve(props map[string]string, system System, fill func(s *Set, key, text string) (string, error),
) (map[string]string, error) {
	s, firstErr := New(props, system)
	resolved := make(map[string]string, len(props))
	for _, key := range slices.Sorted(maps.Keys(props)) {
		text, err := fill(s, key, props[key])
		resolved[key] = text
		firstErr = cmp.Or(firstErr, err)
	}
	return resolved, firstErr
}

// isSecret reports whether the name of a key ends like that of a password, a private key or a JAAS config.
func isSecret(key string) bool {
	return slices.ContainsFunc([]string{"password", "passphrase", "secret", "secret.key", "jaas.config", "keystore.key",
		"secret.access.key", "session.token"}, func(ending string) bool { return strings.HasSuffix(key, ending) })
}

// HoldsSecrets reports whether props contains a literal password or key instead of a placeholder.
func HoldsSecrets(props map[string]string) bool {
	for key, text := range props {
		// A JAAS config without options, like the one for SCRAM, contains no secret.
		bare := text == "" || strings.HasSuffix(key, "jaas.config") && !strings.Contains(text, "=")
		if isSecret(key) && !bare && (props[Key] == "" || !placeholder().MatchString(text)) {
			return true
		}
	}
	return false
}
