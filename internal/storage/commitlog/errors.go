package commitlog

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/logview"
)

// The reasons for which a batch is rejected; an [*AppendError] wraps one. Each has one Kafka error code.
var (
	ErrInvalidRecord      = errors.New("invalid record")                    // INVALID_RECORD (87)
	ErrCorruptMessage     = errors.New("corrupt message")                   // CORRUPT_MESSAGE (2)
	ErrMessageTooLarge    = errors.New("message too large")                 // MESSAGE_TOO_LARGE (10)
	ErrRecordListTooLarge = errors.New("record list too large")             // RECORD_LIST_TOO_LARGE (18)
	ErrInvalidTimestamp   = errors.New("invalid timestamp")                 // INVALID_TIMESTAMP (32)
	ErrUndecodable        = errors.New("undecodable compressed data")       // UNKNOWN_SERVER_ERROR (-1)
	ErrUnsupportedCodec   = errors.New("codec not allowed in this request") // UNSUPPORTED_COMPRESSION_TYPE (76)
	ErrInvalidTxnState    = errors.New("invalid transaction state")         // INVALID_TXN_STATE (48)
	ErrOffsetsOutOfOrder  = errors.New("offsets out of order")              // follower append only
	ErrUnexpectedOffset   = errors.New("unexpected offset in append")       // follower append only
)

// ErrFailed is wrapped by the I/O error of an append, flush, roll or truncation (KAFKA_STORAGE_ERROR). The log then
// rejects all further changes, unless the error also wraps [ErrDiskFull].
var ErrFailed = logview.ErrFailed

// ErrClosed is returned by a closed log.
var ErrClosed = logview.ErrClosed

// AppendError reports a rejected batch. Nothing was appended.
type AppendError struct {
	Reason error  // one of the Err… variables above
	Text   string // Kafka's text, word for word
	// OnWire means that Kafka sends Text in the response. Otherwise Kafka only logs it.
	OnWire bool
	// RecordErrors lists the invalid records in order. It is empty if the batch as a whole is invalid.
	RecordErrors []RecordError
}

// Error returns Kafka's text.
func (e *AppendError) Error() string { return e.Text }

// Unwrap returns the reason.
func (e *AppendError) Unwrap() error { return e.Reason }

// RecordError describes a record that caused its batch to be rejected.
type RecordError struct {
	BatchIndex int32 // index of the record in the batch, from 0
	Message    string
}

// OffsetOutOfRangeError reports an offset below the log start offset or above the log end offset.
type OffsetOutOfRangeError struct {
	Requested, Start, End int64
}

func (e *OffsetOutOfRangeError) Error() string {
	return fmt.Sprintf("offset %d is out of range: the log holds [%d, %d)", e.Requested, e.Start, e.End)
}

// reject returns an AppendError whose text Kafka logs but does not send.
func reject(reason error, format string, args ...any) *AppendError {
	return &AppendError{Reason: reason, Text: fmt.Sprintf(format, args...)}
}
