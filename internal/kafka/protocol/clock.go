package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/wire"
)

// clockTag is a Tidemark-specific tag of replica fetches and their responses. It holds the sender's wall clock in Unix
// milliseconds. Java brokers skip it.
const clockTag = 10001

// SetClock adds the sender's clock to the tags of a Fetch request.
func SetClock(tags *kmsg.Tags, ms int64) { tags.Set(clockTag, wire.AppendInt64(nil, ms)) }

// Clock returns the sender's clock from the tags of a Fetch response, or 0 if it has sent none.
func Clock(tags *kmsg.Tags) (ms int64) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == clockTag {
			ms = wire.NewReader(value).Int64()
		}
	})
	return ms
}
