package commitlog

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/commitlog/validation"
)

// The reasons for which a batch is rejected; an [*AppendError] wraps one. Each has one Kafka error code.
var (
	ErrInvalidRecord      = validation.ErrInvalidRecord
	ErrCorruptMessage     = validation.ErrCorruptMessage
	ErrMessageTooLarge    = validation.ErrMessageTooLarge
	ErrRecordListTooLarge = errors.New("record list too large") // RECORD_LIST_TOO_LARGE (18)
	ErrInvalidTimestamp   = validation.ErrInvalidTimestamp
	ErrUndecodable        = validation.ErrUndecodable
	ErrUnsupportedCodec   = validation.ErrUnsupportedCodec
	ErrInvalidTxnState    = errors.New("invalid transaction state")   // INVALID_TXN_STATE (48)
	ErrOffsetsOutOfOrder  = errors.New("offsets out of order")        // follower append only
	ErrUnexpectedOffset   = errors.New("unexpected offset in append") // follower append only
)

// ErrFailed is wrapped by the I/O error of an append, flush, roll or truncation (KAFKA_STORAGE_ERROR). The log then
// rejects all further changes, unless the error also wraps [ErrDiskFull].
var ErrFailed = logview.ErrFailed

// ErrClosed is returned by a closed log.
var ErrClosed = logview.ErrClosed

// AppendError reports a rejected batch. Nothing was appended.
type AppendError = validation.Error

// OffsetOutOfRangeError reports an offset below the log start offset or above the log end offset.
type OffsetOutOfRangeError struct {
	Requested, Start, End int64
}

func (e *OffsetOutOfRangeError) Error() string {
	return fmt.Sprintf("offset %d is out of range: the log holds [%d, %d)", e.Requested, e.Start, e.End)
}
