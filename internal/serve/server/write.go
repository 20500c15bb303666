package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"syscall"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/disk/readpool"
	"tidemark/vfs"
)

// If records are truncated while the broker writes a fetch response, it closes the connection. But as in Kafka, a
// truncation can still change bytes that are already queued in a socket without TLS.

const (
	// copyBelow is the size below which a file range is copied. One write of everything is cheaper than a separate
	// sendfile.
	copyBelow = 32 << 10
	// sendChunk is how much of a file is sent at a time. Each chunk has its own deadline and its own check for cold
	// pages.
	sendChunk = 1 << 20
	// copyChunk is the size of the buffer for copies from files.
	copyChunk = 64 << 10
	// flushAbove is the number of gathered bytes that triggers a write.
	flushAbove = 256 << 10
)

var errShortFile = errors.New("file ends inside a response")

// write sends the responses that the reader has not written, in the order of the requests, until the connection ends.
func (c *conn) write() {
	taken := make([]*exchange, 0, maxTake)
	for {
		if taken = c.take(taken[:0]); len(taken) == 0 {
			return
		}
		c.respond(taken)
	}
}

// respond writes the responses of exchanges from the queue.
func (c *conn) respond(taken []*exchange) {
	end, err := c.writeAll(c.out, taken)
	if err != nil {
		c.fail(writeReason(err), err)
	}
	c.finishExchanges(taken)
	clear(taken)
	if end != nil {
		c.fail(closeReason(end.Err), end.Err)
	}
}

// writeAll writes responses. It stops after one that closes the connection, and returns that one.
func (c *conn) writeAll(w *partWriter, taken []*exchange) (*protocol.Response, error) {
	began := c.srv.opts.Now()
	var end *protocol.Response
	for _, x := range taken {
		onlyCloses := x.resp.Close && len(x.resp.Body) == 0
		if !x.resp.NoReply && !onlyCloses {
			if err := w.frame(x); err != nil {
				w.drop()
				return nil, err
			}
		}
		if x.resp.Close {
			end = &protocol.Response{Err: withRequest(x.Header, x.resp.Err)}
			break
		}
	}
	if err := w.flush(); err != nil {
		return nil, err
	}
	for _, x := range taken {
		if x.sent > 0 {
			now := c.srv.opts.Now()
			c.used.Store(now.UnixNano())
			c.srv.opts.Metrics.ResponseSent(x.Header.Key, x.sent, x.timing(began, now))
		}
	}
	return end, nil
}

func closeReason(err error) CloseReason {
	if _, ok := errors.AsType[*protocol.MalformedError](err); ok {
		return BadFrame
	}
	return HandlerClosed
}

func writeReason(err error) CloseReason {
	switch {
	case errors.Is(err, errShortFile):
		return ShortFile
	case isTimeout(err):
		return WriteTimeout
	case isReset(err), errors.Is(err, net.ErrClosed):
		return ClientClosed
	}
	return WriteFailed
}

func isReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

// partWriter writes the parts of responses (byte slices and file ranges), batching them to save system calls.
type partWriter struct {
	conn    *conn
	tls     *tlsWriter      // if set, all output goes through it
	raw     syscall.RawConn // nil if sendfile is unavailable
	gather  [][]byte        // bytes to write
	rest    net.Buffers     // the unwritten part of gather during a flush
	size    int64           // number of gathered bytes
	scratch []*buffer       // buffers to free after the write
}

func newPartWriter(c *conn, raw syscall.RawConn) *partWriter {
	w := &partWriter{conn: c}
	if canSendfile {
		w.raw = raw
	}
	return w
}

// frame adds a response: size, header, body.
func (w *partWriter) frame(x *exchange) error {
	head := protocol.AppendResponseHeader(x.head[:sizeBytes], x.Header)
	size := int64(len(head)-sizeBytes) + x.resp.Body.SizeBytes()
	if size > math.MaxInt32 {
		return fmt.Errorf("response of %d bytes does not fit a frame", size)
	}
	binary.BigEndian.PutUint32(head, uint32(size))
	x.sent = sizeBytes + size
	w.conn.admission.lastResponseBytes.Store(size)
	if err := w.bytes(head); err != nil {
		return err
	}
	for _, p := range x.resp.Body {
		var err error
		if p.File != nil {
			err = w.file(p.File, p.Pos, p.N)
		} else {
			err = w.bytes(p.Bytes)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *partWriter) bytes(b []byte) error {
	if w.tls != nil {
		return w.tls.bytes(b)
	}
	for len(b) > 0 { // write in pieces to track the client's progress
		n := min(len(b), flushAbove)
		w.gather = append(w.gather, b[:n])
		w.size += int64(n)
		b = b[n:]
		if w.size < flushAbove {
			break
		}
		if err := w.flush(); err != nil {
			return err
		}
	}
	return nil
}

// file adds n bytes of f, starting at pos. If the range is truncated meanwhile, the response stays incomplete.
func (w *partWriter) file(f vfs.File, pos, n int64) (err error) {
	if w.tls != nil {
		err = w.tls.file(f, pos, n)
	} else {
		err = w.plainFile(f, pos, n)
	}
	if readpool.Truncated(f) {
		return errShortFile
	}
	return err
}

// plainFile adds a file range on a connection without TLS. A large chunk that is in the page cache goes through
// sendfile. Any other chunk is copied through a buffer, as is one for which sendfile sends nothing because the file
// does not support it.
func (w *partWriter) plainFile(f vfs.File, pos, n int64) error {
	fd, hasFd := f.Fd()
	for n > 0 {
		if readpool.Truncated(f) { // the last chunk can complete the response before the caller's check
			return errShortFile
		}
		chunk := min(n, sendChunk)
		sent := int64(0)
		var err error
		if hasFd && w.raw != nil && chunk >= copyBelow && readpool.Resident(fd, pos, chunk) {
			sent, err = w.send(fd, pos, chunk)
		}
		if err == nil && sent == 0 {
			sent = min(n, copyChunk)
			err = w.copy(f, pos, sent)
		}
		if err != nil {
			return err
		}
		pos += sent
		n -= sent
	}
	return nil
}

// send writes the gathered bytes and then a range of a file with sendfile. It sends nothing of the file if sendfile
// does not work for it.
func (w *partWriter) send(fd uintptr, pos, n int64) (int64, error) {
	if err := w.flush(); err != nil {
		return 0, err
	}
	if err := w.extendDeadline(); err != nil {
		return 0, err
	}
	sent, err := sendfile(w.raw, fd, pos, n)
	w.conn.noteBytesSent(sent)
	return sent, err
}

// copy reads a range of a file and adds it.
func (w *partWriter) copy(f vfs.File, pos, n int64) error {
	b := newBuffer(int(n))
	if err := w.readAt(f, b.b, pos); err != nil {
		b.free()
		return err
	}
	w.scratch = append(w.scratch, b)
	return w.bytes(b.b)
}

// limitedFile is a file whose reads from the disk are limited, such as a [readpool.File].
type limitedFile interface {
	ReadCold(p []byte, pos int64) (int, error)
}

// readAt fills b from a file. A range in the page cache is read directly, so that it does not count towards the limit
// on disk reads of a limitedFile.
func (w *partWriter) readAt(f vfs.File, b []byte, pos int64) error {
	read := f.ReadAt
	if limited, ok := f.(limitedFile); ok {
		if fd, ok := f.Fd(); ok {
			if readCached(fd, b, pos) {
				return nil
			}
			read = limited.ReadCold
		}
	}
	n, err := read(b, pos)
	switch {
	case n == len(b):
		return nil
	case err == nil, errors.Is(err, io.EOF):
		return errShortFile
	}
	return fmt.Errorf("read for a response: %w", err)
}

// flush writes the gathered bytes.
func (w *partWriter) flush() error {
	if w.tls != nil {
		return w.tls.flush()
	}
	if len(w.gather) == 0 {
		return nil
	}
	defer w.drop()
	if err := w.extendDeadline(); err != nil {
		return err
	}
	w.rest = w.gather // WriteTo consumes it
	n, err := w.rest.WriteTo(w.conn.net)
	w.conn.noteBytesSent(n)
	return err
}

// drop discards the gathered bytes.
func (w *partWriter) drop() {
	if w.tls != nil {
		w.tls.drop()
	}
	clear(w.gather)
	w.gather, w.size = w.gather[:0], 0
	for _, b := range w.scratch {
		b.free()
	}
	clear(w.scratch)
	w.scratch = w.scratch[:0]
}

func (w *partWriter) extendDeadline() error {
	if wait := w.conn.srv.opts.IdleTimeout; wait > 0 {
		return w.conn.net.SetWriteDeadline(w.conn.srv.opts.Now().Add(wait))
	}
	return nil
}
