// Package clientconf turns the settings of Kafka's producer and consumer into options of the client library. It checks
// them as Kafka does, and warns about each one that it cannot apply. Package cli reads the settings of TLS and SASL.
package clientconf

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
	"tidemark/internal/java/properties"
)

// The tools add request.timeout.ms to the time for which a request allows the broker to wait, so a Produce request can
// take twice that timeout.

// Settings holds the checked settings of a client, with Kafka's defaults.
type Settings struct {
	Given   cli.Properties    // only what the user has set
	values  map[string]string // every key of this kind of client, with defaults
	env     *cli.Env
	kind    cli.ClientKind
	sockets *socketHook
}

// fixedKeys lists the keys that the tools cannot apply. Each maps to the value that describes what the tools do anyway,
// or to "" if there is none.
var fixedKeys = map[string]string{
	"client.dns.lookup": "use_all_dns_ips", "socket.connection.setup.timeout.max.ms": "", "metadata.max.idle.ms": "",
	"metadata.recovery.strategy": "rebootstrap", "metadata.recovery.rebootstrap.trigger.ms": "",

	"enable.metrics.push": "false", "metrics.sample.window.ms": "", "metrics.num.samples": "",
	"metrics.recording.level": "INFO", "metric.reporters": "", "interceptor.classes": "",

	"key.serializer": byteArray + "Serializer", "value.serializer": byteArray + "Serializer",
	"partitioner.availability.timeout.ms": "0", "transaction.two.phase.commit.enable": "false",

	"key.deserializer": byteArray + "Deserializer", "value.deserializer": byteArray + "Deserializer",
	"exclude.internal.topics": "true", "internal.throw.on.fetch.stable.offset.unsupported": "false",
}

const byteArray = "org.apache.kafka.common.serialization.ByteArray"

func newSettings(env *cli.Env, kind cli.ClientKind, keys *config.Definitions, given cli.Properties) (Settings, error) {
	given, err := given.Resolved()
	if err != nil {
		return Settings{}, err
	}
	values, err := keys.WithDefaults(given)
	if err != nil {
		return Settings{}, invalid("%s", err)
	}
	s := Settings{Given: given, values: values, env: env, kind: kind}
	s.sockets = &socketHook{send: s.bufferSize("send.buffer.bytes"), receive: s.bufferSize("receive.buffer.bytes")}
	return s, nil
}

func invalid(format string, args ...any) *cli.Failure {
	return cli.Fail(cli.ClassConfigException, format, args...)
}

// Kind returns the type of client that the settings are for.
func (s *Settings) Kind() cli.ClientKind { return s.kind }

// Has reports whether a key was given.
func (s *Settings) Has(key string) bool {
	_, ok := s.Given[key]
	return ok
}

// Text returns the value of a key. It panics if this kind of client does not define the key.
func (s *Settings) Text(key string) string {
	value, ok := s.values[key]
	if !ok {
		panic("no such client setting: " + key)
	}
	return value
}

// Bool returns the value of a boolean key.
func (s *Settings) Bool(key string) bool { return s.Text(key) == "true" }

// Int returns the value of a numeric key.
func (s *Settings) Int(key string) int64 {
	n, _ := strconv.ParseInt(s.Text(key), 10, 64) // newSettings has checked it
	return n
}

// forever is the longest timeout that a request can carry, about 25 days.
const forever = math.MaxInt32 * time.Millisecond

// Millis returns the value of a key that holds milliseconds.
func (s *Settings) Millis(key string) time.Duration {
	return time.Duration(max(0, min(s.Int(key), forever.Milliseconds()))) * time.Millisecond
}

// clamp limits a value to the range that the client library accepts, and warns if that changes it.
func (s *Settings) clamp(key string, least, most int64) int64 {
	n := min(max(s.Int(key), least), most)
	if n != s.Int(key) {
		s.warn("%s=%s is not supported in this tool, which uses %d", key, s.Text(key), n)
	}
	return n
}

func (s *Settings) clampMillis(key string, least, most time.Duration) time.Duration {
	return time.Duration(s.clamp(key, least.Milliseconds(), most.Milliseconds())) * time.Millisecond
}

func (s *Settings) warn(format string, args ...any) {
	cli.WarnAboutSettings(s.env, s.kind, s.Given, fmt.Sprintf(format, args...))
}

// warnUnused warns about the given keys that are unknown, that are listed in ignored, or whose value differs from the
// one in fixedKeys. It silently accepts the keys of the other client type, because producers and consumers often share
// one file.
func (s *Settings) warnUnused(ignored []string) {
	for _, key := range []string{"client.id", "client.rack", "group.id", "group.instance.id", "transactional.id"} {
		if why := properties.Pitfall(s.values[key]); why != "" {
			s.warn("%s: %s", key, why)
		}
	}
	known := slices.Concat(config.ProducerKeys().Names(), config.ConsumerKeys().Names())
	cli.WarnUnused(s.env, s.kind, s.Given, slices.DeleteFunc(known, func(key string) bool {
		value, defined := s.values[key]
		actual, isFixed := fixedKeys[key]
		cannotApply := defined && isFixed && !strings.EqualFold(value, actual)
		return cannotApply || slices.Contains(ignored, key)
	})...)
}
