package settings

import (
	"log/slog"

	"tidemark/internal/config"
)

// maxNamed limits how many keys get a warning of their own for the same problem.
const maxNamed = 20

// WarnOfIneffective logs the static configs that have no effect.
func WarnOfIneffective(log *slog.Logger, static *config.Node) {
	var unknown []string
	for _, key := range static.UnknownKeys() {
		if r, removed := config.BrokerResource.Removed(key); removed {
			log.Warn("config has no effect: "+r.Reason(), withText([]any{"key", key}, "use", r.Successor)...)
		} else {
			unknown = append(unknown, key)
		}
	}
	warnOfKeys(log, "config is not known and has no effect", unknown, config.Suggest)
	WarnOfKeys(log, "config has no effect: the feature is not supported", static.KeysWithoutEffect())
	WarnOfKeys(log, "tidemark.without.guards lists a key that needs no waiver: it is misspelled, or the protection is "+
		"supported", static.UnknownWaivedGuards())
}

// WarnOfSocketBuffers logs the socket buffer sizes that are set to Kafka's defaults. They were probably copied from a
// sample file, whereas any other size is the operator's choice.
func WarnOfSocketBuffers(log *slog.Logger, c *config.Broker) {
	const kafkaDefault = 102400
	warn := func(key string, bytes int32) {
		if bytes == kafkaDefault {
			log.Warn("socket buffer is fixed at Kafka's default size, which limits throughput on links with high latency: "+
				"remove the config to let the kernel size the buffer", "key", key, "bytes", bytes)
		}
	}
	warn("socket.send.buffer.bytes", c.SocketSendBufferBytes)
	warn("socket.receive.buffer.bytes", c.SocketReceiveBufferBytes)
}

// WarnOfMisdirected logs the configs whose prefix matches no listener or mechanism.
func WarnOfMisdirected(log *slog.Logger, node *config.Node) {
	WarnOfKeys(log, "config has no effect: sasl.jaas.config needs the prefix listener.name.LISTENER.MECHANISM. of a "+
		"SASL listener and one of its enabled mechanisms, in lower case", node.IgnoredJAAS())
	WarnOfKeys(log, "config has no effect: its prefix must specify a listener, and optionally one of its enabled "+
		"mechanisms, in lower case", node.MisdirectedKeys())
}

// WarnOfKeys logs the message once per key for up to maxNamed keys, and then logs the number of remaining keys.
func WarnOfKeys(log *slog.Logger, message string, keys []string) {
	warnOfKeys(log, message, keys, func(string) string { return "" })
}

func warnOfKeys(log *slog.Logger, message string, keys []string, meant func(key string) string) {
	for _, key := range keys[:min(len(keys), maxNamed)] {
		if other := meant(key); other != "" {
			log.Warn(message, "key", key, "did_you_mean", other)
		} else {
			log.Warn(message, "key", key)
		}
	}
	if more := len(keys) - maxNamed; more > 0 {
		log.Warn(message, "more_keys", more)
	}
}
