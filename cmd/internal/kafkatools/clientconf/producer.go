package clientconf

import (
	"math"
	"strconv"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
)

// Producer holds the settings of a producer.
type Producer struct {
	Settings
	Acks       int16 // -1 for acks=all
	Idempotent bool
	RoundRobin bool // partitioner.class is Kafka's RoundRobinPartitioner
}

const (
	inFlightKey        = "max.in.flight.requests.per.connection"
	idempotentInFlight = 5
)

// NewProducer checks settings and warns about those without effect, which include the keys in ignored. The error is a
// [cli.Failure].
func NewProducer(env *cli.Env, given cli.Properties, ignored ...string) (*Producer, error) {
	s, err := newSettings(env, cli.Producer, config.ProducerKeys(), given)
	if err != nil {
		return nil, err
	}
	p := &Producer{Settings: s, Acks: -1,
		RoundRobin: s.Text("partitioner.class") == "org.apache.kafka.clients.producer.RoundRobinPartitioner"}
	if p.Text("acks") != "all" {
		p.Acks = int16(p.Int("acks"))
	}
	p.Idempotent = p.Bool("enable.idempotence") && p.Acks == -1 && p.Int("retries") > 0
	if err := p.checkIdempotence(); err != nil {
		return nil, err
	}
	if err := p.fitDeliveryTimeout(); err != nil {
		return nil, err
	}
	if !p.RoundRobin {
		ignored = append(ignored, "partitioner.class")
	}
	p.warnUnused(ignored)
	return p, nil
}

// checkIdempotence rejects settings that conflict with idempotence. Idempotence is enabled by default, so acks and
// retries conflict with it only if the user has enabled it explicitly. Otherwise they turn it off.
func (p *Producer) checkIdempotence() error {
	enabled := p.Bool("enable.idempotence")
	explicit := enabled && p.Has("enable.idempotence")
	switch {
	case explicit && p.Int("retries") == 0:
		return invalid("Must set retries to non-zero when using the idempotent producer.")
	case explicit && p.Acks != -1:
		return invalid("Must set acks to all in order to use the idempotent producer. Otherwise we cannot guarantee " +
			"idempotence.")
	case enabled && p.Int(inFlightKey) > idempotentInFlight:
		return invalid("To use the idempotent producer, %s must be set to at most 5. Current value is %d.", inFlightKey,
			p.Int(inFlightKey))
	case !p.Idempotent && p.Has("transactional.id"):
		return invalid("Cannot set a transactional.id without also enabling idempotence.")
	case p.Bool("transaction.two.phase.commit.enable") && p.Has("transaction.timeout.ms"):
		return invalid("Cannot set transaction.timeout.ms when transaction.two.phase.commit.enable is set to true. " +
			"Transactions will not expire with two-phase commit enabled.")
	}
	return nil
}

// fitDeliveryTimeout ensures that delivery.timeout.ms allows for one request. It raises the default if necessary, and
// rejects an explicit value that is too low.
func (p *Producer) fitDeliveryTimeout() error {
	const key = "delivery.timeout.ms"
	needed := min(p.Millis("linger.ms")+p.Millis("request.timeout.ms"), forever)
	if p.Millis(key) >= needed {
		return nil
	}
	if p.Has(key) {
		return p.kind.ConstructorError(invalid(key + " should be equal to or larger than linger.ms + request.timeout.ms"))
	}
	p.values[key] = strconv.FormatInt(needed.Milliseconds(), 10)
	return nil
}

func (p *Producer) requestOptions() []kgo.Opt {
	acks := map[int16]kgo.Acks{-1: kgo.AllISRAcks(), 0: kgo.NoAck(), 1: kgo.LeaderAck()}[p.Acks]
	options := append(p.connectionOptions(), kgo.RequiredAcks(acks)) // the library overwrites the acks of any request
	if !p.Idempotent {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	return options
}

// The client library's minimum batch size and the allowance for request overhead, in bytes.
const (
	SmallestBatch = 512
	requestHeader = 1024
)

// Options returns the options for the library's producer. The tool applies max.block.ms.
func (p *Producer) Options() []kgo.Opt {
	headerBytes := int64(requestHeader + len(p.Text("transactional.id")))
	requestBytes := p.clamp("max.request.size", 0, maxFrameBytes-headerBytes-SmallestBatch)
	options := append(p.requestOptions(),
		kgo.ProducerLinger(p.clampMillis("linger.ms", 0, time.Minute)),
		kgo.MaxBufferedBytes(int(p.Int("buffer.memory"))), kgo.MaxBufferedRecords(math.MaxInt32),
		kgo.BrokerMaxWriteBytes(int32(requestBytes+headerBytes+SmallestBatch)),
		kgo.ProducerBatchMaxBytes(p.BatchLimit(int(requestBytes))),
		kgo.ProduceRequestTimeout(max(p.Millis("request.timeout.ms"), minTimeout)),
		kgo.RecordDeliveryTimeout(p.clampMillis("delivery.timeout.ms", time.Second, forever)),
		kgo.RecordRetries(int(p.Int("retries"))), kgo.RecordPartitioner(p.Partitioner()),
		kgo.ProducerBatchCompression(p.codec()), kgo.AllowAutoTopicCreation(),
	)
	if !p.Idempotent {
		options = append(options, kgo.MaxProduceRequestsInflightPerBroker(int(p.Int(inFlightKey))))
	} else if p.Int(inFlightKey) != idempotentInFlight {
		p.warn("%s has no effect in this tool unless enable.idempotence=false", inFlightKey)
	}
	if p.Has("transactional.id") {
		options = append(options, kgo.TransactionalID(p.Text("transactional.id")),
			kgo.TransactionTimeout(p.Millis("transaction.timeout.ms")))
	}
	return options
}

// RetryPause returns an option that makes the library wait for retry.backoff.ms after an error code. It retries such a
// batch with its next metadata, and not after its backoff.
func (p *Producer) RetryPause() kgo.Opt {
	maxAge := p.clampMillis("metadata.max.age.ms", minMetadataAge, time.Hour)
	return kgo.MetadataMinAge(p.clampMillis("retry.backoff.ms", minMetadataAge, maxAge))
}

// BatchLimit returns batch.size, or the size of a batch with the tool's largest record if that is more. The library
// rejects a record above its limit, so Options allows up to max.request.size.
func (p *Producer) BatchLimit(largest int) int32 {
	limit := min(max(p.Int("batch.size"), int64(largest)), p.Int("max.request.size"), maxFrameBytes)
	return int32(max(limit, SmallestBatch))
}

// Partitioner returns the one that partitioner.class and its settings select.
func (p *Producer) Partitioner() kgo.Partitioner {
	if p.RoundRobin {
		return kgo.RoundRobinPartitioner()
	}
	return kgo.UniformBytesPartitioner(int(max(p.Int("batch.size"), 1)),
		p.Bool("partitioner.adaptive.partitioning.enable"), !p.Bool("partitioner.ignore.keys"), nil)
}

// compressionLevel returns the compression level on Kafka's scale, or 0 if none was given.
func (p *Producer) compressionLevel() int {
	key := "compression." + p.Text("compression.type") + ".level"
	if _, known := p.values[key]; !known || !p.Has(key) {
		return 0
	}
	return int(p.Int(key))
}

// codec returns the configured codec. It translates Kafka's compression level, because the compression libraries have
// scales of their own.
func (p *Producer) codec() kgo.CompressionCodec {
	const lz4Fast = 9 // in Kafka, this level selects the fast compressor
	name, level := p.Text("compression.type"), p.compressionLevel()
	codec := map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}[name]
	switch {
	case level == 0, name == "lz4" && level == lz4Fast:
		return codec
	case name == "lz4":
		level = int(min(lz4.Level1<<(level-1), lz4.Level9))
	case name == "zstd":
		level = int(zstd.EncoderLevelFromZstd(level))
	}
	return codec.WithLevel(level)
}
