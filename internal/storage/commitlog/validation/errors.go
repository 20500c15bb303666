package validation

import (
	"errors"
	"fmt"
)

// The reasons for which a batch is rejected; an [*Error] wraps one. Each has one Kafka error code.
var (
	ErrInvalidRecord    = errors.New("invalid record")                    // INVALID_RECORD (87)
	ErrCorruptMessage   = errors.New("corrupt message")                   // CORRUPT_MESSAGE (2)
	ErrMessageTooLarge  = errors.New("message too large")                 // MESSAGE_TOO_LARGE (10)
	ErrInvalidTimestamp = errors.New("invalid timestamp")                 // INVALID_TIMESTAMP (32)
	ErrUndecodable      = errors.New("undecodable compressed data")       // UNKNOWN_SERVER_ERROR (-1)
	ErrUnsupportedCodec = errors.New("codec not allowed in this request") // UNSUPPORTED_COMPRESSION_TYPE (76)
)

// Error reports a rejected batch. Nothing was appended.
type Error struct {
	Reason error  // one of the reasons above, or one that depends on the state of the log
	Text   string // Kafka's text, word for word
	// OnWire means that Kafka sends Text in the response. Otherwise Kafka only logs it.
	OnWire bool
	// RecordErrors lists the invalid records in order. It is empty if the batch as a whole is invalid.
	RecordErrors []RecordError
}

// Error returns Kafka's text.
func (e *Error) Error() string { return e.Text }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Reason }

// RecordError describes a record that caused its batch to be rejected.
type RecordError struct {
	BatchIndex int32 // index of the record in the batch, from 0
	Message    string
}

// Reject returns an Error whose text Kafka logs but does not send.
func Reject(reason error, format string, args ...any) *Error {
	return &Error{Reason: reason, Text: fmt.Sprintf(format, args...)}
}
