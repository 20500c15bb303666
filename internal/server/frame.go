package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A request on the wire:
//
//	bytes  0        4
//	      | size n | header and body, n bytes
//	      | i32    |
const sizeBytes = 4

const (
	// firstChunk is the memory that a frame gets before more of its bytes have arrived. The budget does not count it.
	firstChunk = 16 << 10
	// nextChunk is the step in which memory grows for a frame that is larger than any before on this connection.
	nextChunk = 64 << 10
	// A frame of up to maxUpfront bytes gets all its memory at once if the connection has already completed a frame of
	// that size.
	maxUpfront = 2 << 20
)

var errTruncated = errors.New("connection ended inside a frame")

// oversizedError reports a frame size that is negative or above the limit.
type oversizedError struct {
	size, limit      int32
	securityProtocol string // of the listener
}

func (e *oversizedError) Error() string {
	if other := e.otherProtocol(); other != "" {
		return other
	}
	return fmt.Sprintf("frame of %d bytes, the limit is %d", e.size, e.limit)
}

// otherProtocol returns advice if the four size bytes look like the start of TLS or HTTP, and "" otherwise.
func (e *oversizedError) otherProtocol() string {
	head := string(binary.BigEndian.AppendUint32(nil, uint32(e.size)))
	switch {
	case head[:2] == "\x16\x03":
		return "the client speaks TLS, this listener does not: it needs security.protocol=" + e.securityProtocol
	case slices.Contains([]string{"GET ", "POST", "PUT ", "HEAD", "OPTI", "DELE", "PATC", "CONN", "PRI "}, head):
		return "the client speaks HTTP, this listener is for Kafka's clients: /metrics and /ready are on the admin port"
	default:
		return ""
	}
}

// frameReader splits a stream into frames. A forged size must not reserve much memory, so a frame gets at most twice
// the bytes that have arrived, plus firstChunk+nextChunk. See maxUpfront for the exception.
type frameReader struct {
	in      *bufio.Reader
	limit   int32
	budget  *budget
	upfront int
	inside  bool // between the first byte of a frame and its last

	securityProtocol string // for advice in errors
}

// next reads a frame and strips its size. The caller must free the buffer and release its length from the budget. After
// a timeout between frames, next may be called again.
//
// Errors: io.EOF between frames, errTruncated, *oversizedError, and the errors of ctx and the stream.
func (r *frameReader) next(ctx context.Context) (*buffer, error) {
	size, err := r.size()
	if err != nil {
		return nil, err
	}
	r.inside = true
	buf, err := r.body(ctx, size)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		err = errTruncated
	}
	if err != nil {
		return nil, err
	}
	r.inside = false
	r.upfront = max(r.upfront, min(size, maxUpfront))
	return buf, nil
}

func (r *frameReader) size() (int, error) {
	head, err := r.in.Peek(sizeBytes)
	if errors.Is(err, io.EOF) && len(head) > 0 {
		return 0, errTruncated
	}
	if err != nil {
		r.inside = len(head) > 0
		return 0, err
	}
	size := int32(binary.BigEndian.Uint32(head))
	if size < 0 || size > r.limit {
		return 0, &oversizedError{size, r.limit, r.securityProtocol}
	}
	_, err = r.in.Discard(sizeBytes)
	return int(size), err
}

// body reads the bytes of a frame after its size.
func (r *frameReader) body(ctx context.Context, size int) (*buffer, error) {
	first := newBuffer(min(size, firstChunk))
	if _, err := io.ReadFull(r.in, first.b); err != nil {
		first.free()
		return nil, err
	}
	if err := r.budget.acquire(ctx, int64(size)); err != nil {
		first.free()
		return nil, err
	}
	if size == len(first.b) {
		return first, nil
	}
	var whole *buffer
	var err error
	if size <= r.upfront {
		whole = newBuffer(size)
		n := copy(whole.b, first.b)
		first.free()
		if _, err = io.ReadFull(r.in, whole.b[n:]); err != nil {
			whole.free()
		}
	} else {
		whole, err = r.collect(first, size)
	}
	if err != nil {
		r.budget.release(int64(size))
		return nil, err
	}
	return whole, nil
}

// collect reads a frame in chunks and joins them after the last one has arrived.
func (r *frameReader) collect(first *buffer, size int) (*buffer, error) {
	chunks := []*buffer{first}
	defer func() {
		for _, c := range chunks {
			c.free()
		}
	}()
	for got := len(first.b); got < size; {
		c := newBuffer(min(size-got, nextChunk))
		chunks = append(chunks, c)
		if _, err := io.ReadFull(r.in, c.b); err != nil {
			return nil, err
		}
		got += len(c.b)
	}
	whole := newBuffer(size)
	n := 0
	for _, c := range chunks {
		n += copy(whole.b[n:], c.b)
	}
	return whole, nil
}
