package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/wire"
)

// decidedTag is a tagged field of Tidemark's own, far above those that Kafka will assign. Java brokers skip it.
const decidedTag = 10000

// SetDecided tells the broker that sent an envelope the offset of the last record that the controller has committed.
func SetDecided(r *kmsg.EnvelopeResponse, offset int64) {
	r.UnknownTags.Set(decidedTag, wire.AppendInt64(nil, offset))
}

// Decided returns the offset from [SetDecided], or 0 for the response of a Java controller.
func Decided(r *kmsg.EnvelopeResponse) (offset int64) {
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == decidedTag {
			offset = wire.NewReader(value).Int64()
		}
	})
	return offset
}
