package config

import "strconv"

// The key for the memory budget that requests, caches and decompression share, with its default and minimum.
const (
	MemoryKey          = "tidemark.memory.bytes"
	DefaultMemoryBytes = 256 << 20
	MinMemoryBytes     = 16 << 20
)

// MemoryLimitKey overrides the memory limit of the process's cgroup.
const MemoryLimitKey = "tidemark.memory.limit.bytes"

// minMemoryLimitBytes is the lowest limit that leaves room for MinMemoryBytes.
const minMemoryLimitBytes = 64 << 20

// The key for the size of the cache of data downloaded from object storage, and its default.
const (
	RemoteCacheKey          = "tidemark.remote.cache.bytes"
	DefaultRemoteCacheBytes = 128 << 20
)

// RemoteRecoveryKey says what a broker does if its bucket has records or an owner that the cluster does not know.
const RemoteRecoveryKey = "tidemark.remote.recovery"

// The values of RemoteRecoveryKey.
const (
	RecoveryNone     = "none"
	RecoveryBucket   = "bucket"
	RecoveryLocal    = "local"
	RecoveryRehearse = "rehearse"
)

// MaxSeriesKey limits the series of a scrape.
const MaxSeriesKey = "tidemark.metrics.max.series"

const slowLookupKey = "tidemark.lookup.slow.ms"

// dynamicOwnKeys are the tidemark.* keys that can be changed dynamically. Kafka stores them like any unknown key.
var dynamicOwnKeys = []string{keyIndexTopicsKey, slowLookupKey, MaxSeriesKey}

// ownKeys are Tidemark's own broker keys. Kafka ignores them, so that one server.properties serves both. Their
// descriptions appear in the help of "tidemark serve" and in doc/reference/configuration.md.
var ownKeys = []Definition{
	key("tidemark.admin.listener", String, "127.0.0.1:9464", nil, Medium,
		"HOST:PORT of the admin port, which serves the web UI, /metrics, /why, /live and /ready; https://HOST:PORT "+
			"for TLS with the node's keystore; empty for none."),
	key("tidemark.admin.token.file", String, "", nil, Medium,
		"File with the token that the web UI, /metrics and /why require. Without a token, profiles are disabled, and a "+
			"node with an authorizer also disables /why and reports only totals in /metrics."),
	key("tidemark.api.versions", String, "wide", oneOf("wide", "kafka"), Low,
		"Request versions to offer: kafka for exactly those of Kafka 4.3, wide to add the versions of old clients."),
	key(OpenControllerKey, Boolean, "false", nil, High,
		"With process.roles=broker,controller: open the controller's listeners, so that other nodes can join. They are "+
			"always open if other controllers are configured."),
	nullKey(keepDeletedKey, Long, atLeast(0), Medium,
		"Time in ms for which tidemark log undelete can restore a deleted topic, unless the disk fills up; by default "+
			"six hours, or log.segment.delete.delay.ms if that is set."),
	nullKey(JAASFileKey, String, nil, Medium,
		"Path of a JAAS file with a section KafkaServer; by default -Djava.security.auth.login.config in KAFKA_OPTS."),
	key("tidemark.key.index.bytes.per.second", Long, "209715200", atLeast(1<<20), Low,
		"Maximum bytes per second that the broker reads to build key indexes in the background."),
	key(keyIndexTopicsKey, List, "", topicPatterns, Medium,
		"Topics whose rolled segments get a key index for fast searches by key; * stands for any characters."),
	key(slowLookupKey, Long, "1000", atLeast(-1), Low,
		"A timestamp lookup that takes at least this many ms is logged with its trace; 0 logs all, -1 none."),
	key(MembershipKey, String, FullMember, oneOf(Standby, Chosen, FullMember), High,
		"The work that a node with process.roles=broker takes on: standby only replicates, chosen takes only the "+
			"partitions that you assign to it, and full takes any."),
	key(MemoryKey, Long, strconv.Itoa(DefaultMemoryBytes), atLeast(MinMemoryBytes), Medium,
		"Memory in bytes for requests, caches and decompression together; if not set, at most a quarter of the "+
			"memory limit."),
	key(MemoryLimitKey, Long, "0", atLeast(-1), Medium,
		"Memory in bytes that the process stays below, if necessary by rejecting work: at least 67108864, 0 for the "+
			"limit of its cgroup, or -1 for none."),
	key(MaxSeriesKey, Int, "100000", atLeast(0), Medium,
		"Number of series above which /metrics omits the details of groups, topics and partitions; if not set, at most "+
			"one for each 16 KiB of the memory limit, but at least 10000."),
	key("tidemark.oauth.unsecured", Boolean, "false", nil, Low,
		"Whether OAUTHBEARER without a validator accepts unsigned tokens, which any client can forge. Only for tests."),
	nullKey("tidemark.open.files", Int, atLeast(16), Medium,
		"Maximum number of open log and index files; by default half of the process's limit, up to 32768."),
	key(RemoteCacheKey, Long, strconv.Itoa(DefaultRemoteCacheBytes), atLeast(MinMemoryBytes), Medium,
		"With tiered storage: memory in bytes for data downloaded from object storage, in addition to "+
			"tidemark.memory.bytes; if not set, at most an eighth of the memory limit."),
	key(RemoteRecoveryKey, String, RecoveryNone, oneOf(RecoveryNone, RecoveryBucket, RecoveryLocal, RecoveryRehearse),
		Medium, "For one startup with tiered storage, if the bucket is ahead of the logs or has another owner: bucket "+
			"continues after the bucket's records, local continues after the local ones, and rehearse is like bucket but "+
			"never changes the bucket."),
	key("tidemark.scrub.bytes.per.second", Long, "20971520", atLeast(1), Low,
		"Maximum bytes per second that the background verification of segments reads."),
	key("tidemark.scrub.interval.ms", Long, "3600000", atLeast(0), Low,
		"Interval in ms between background checks of unverified segments; 0 turns it off."),
	key("tidemark.scrub.sealed.interval.ms", Long, "2592000000", atLeast(0), Low,
		"Time in ms after which a verified segment is checked again, to detect bit rot; 0 turns this off."),
	key(uncleanRecoveryKey, Boolean, "true", nil, Medium,
		"Whether a controller compares the logs after all in-sync replicas have crashed; false selects Kafka's rule, "+
			"which elects a member of the ELR at once, or else the last leader, even if it has lost records."),
	key(recoveryTimeoutKey, Long, "5000", atLeast(0), Medium,
		"Time in ms that a controller waits for missing replicas before it elects the best log that has reported, or "+
			"for the last leader before it elects another member of the ELR."),
	key(withoutGuardsKey, List, "", anyList, Medium,
		"Keys with unsupported security settings, such as a Java class of your own. The broker starts without such a "+
			"protection only if its key is listed here."),
}
