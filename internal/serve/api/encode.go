package api

import (
	"bytes"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// maxEncodeBufferBytes is enough for the offsets of 10,000 partitions.
const maxEncodeBufferBytes = 256 << 10

var encodeBuffers = sync.Pool{New: func() any { return new([]byte) }}

// encodeResponse encodes into a pooled buffer and copies the result. The size is not known in advance, and growing a
// new slice would allocate five times as much.
func encodeResponse(r kmsg.Response) protocol.Response {
	buffer := encodeBuffers.Get().(*[]byte)
	defer encodeBuffers.Put(buffer)
	body := r.AppendTo((*buffer)[:0])
	if cap(body) <= maxEncodeBufferBytes {
		*buffer, body = body, bytes.Clone(body)
	}
	return protocol.Response{Body: protocol.Parts{protocol.BytesPart(body)}}
}
