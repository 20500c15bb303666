package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"
)

// Request errors, for use with errors.Is. A timeout matches context.DeadlineExceeded.
var (
	// ErrUnreachable means that no connection could be opened, so the request was not sent.
	ErrUnreachable = errors.New("the node cannot be reached")
	// ErrRefused means that nothing is listening on the port. Such an error also matches ErrUnreachable.
	ErrRefused error = syscall.ECONNREFUSED
	// ErrDisconnected means that the other end closed or reset an open connection.
	ErrDisconnected = errors.New("the node closed the connection")
)

func noResponse(timeout time.Duration) error {
	return fmt.Errorf("no response within %v: %w", timeout, context.DeadlineExceeded)
}

// dialError marks a failed dial without changing its message.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

// Is matches ErrUnreachable. It also makes os.ErrDeadlineExceeded match context.DeadlineExceeded, because a dial
// timeout can be either.
func (e dialError) Is(target error) bool {
	return target == ErrUnreachable || target == context.DeadlineExceeded && errors.Is(e.error, os.ErrDeadlineExceeded)
}

// markDisconnect wraps ErrDisconnected around the read and write errors that indicate it.
func markDisconnect(err error) error {
	for _, sign := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE} {
		if errors.Is(err, sign) {
			return fmt.Errorf("%w: %w", ErrDisconnected, err)
		}
	}
	return err
}
