// Package config knows every configuration key of Kafka 4.3.1 and 4.4.0: of topics, brokers, consumer groups and client
// metrics subscriptions. It reads server.properties, checks values with Kafka's own error texts, resolves the effective
// settings of a topic or a broker, and produces the entries of a DescribeConfigs answer. It also knows in what the
// keys, values and defaults of older releases differ.
//
// It owns no file and no message. A [Node] is one broker's settings: the static ones it was started with, overridden by
// the dynamic ones of the cluster and of the broker. A Node never changes; [Node.WithDynamic] returns another one. All
// functions may be called concurrently.
//
// Sources: Kafka 4.3.1 ConfigDef, LogConfig, KafkaConfig, DynamicBrokerConfig, GroupConfig, ClientMetricsConfigs,
// ConfigHelper; KIP-226 (dynamic broker configs), KIP-339 (incremental changes), KIP-569 (types and documentation).
//
// May import: java, kafka, storage, security.
package config
