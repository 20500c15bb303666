package clientconn

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

// NewFrame is the simplest allocator for [ReadFrame].
func NewFrame(size int) []byte { return make([]byte, size) }

// ReadFrame reads one response, and returns it without its size prefix. It checks the correlation id before allocating,
// because the first bytes of another protocol would look like a huge size.
func ReadFrame(r io.Reader, correlationID, maxBytes int32, allocate func(int) []byte) ([]byte, error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(head[:]))
	id := int32(binary.BigEndian.Uint32(head[4:]))
	if size < 4 || size > maxBytes || id != correlationID {
		return nil, fmt.Errorf("the reply begins with %q and is not a Kafka response to this request; check the port "+
			"and the listener's security protocol", head[:])
	}
	frame := allocate(int(size))
	_, err := io.ReadFull(r, frame[copy(frame, head[4:]):])
	return frame, err
}

// Decode reads a result of [ReadFrame] into a response whose version is set.
func Decode(frame []byte, response kmsg.Response) error {
	body, err := protocol.ResponseBody(frame, response.Key(), response.GetVersion())
	if err == nil {
		err = response.ReadFrom(body)
	}
	if err != nil {
		return fmt.Errorf("decode the response: %w", err)
	}
	return nil
}
