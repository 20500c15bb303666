package txn

import "errors"

// Errors returned by commands. Each comment gives the corresponding Kafka error code.
var (
	// ErrInvalidRequest means that the transactional id is empty (INVALID_REQUEST).
	ErrInvalidRequest = errors.New("transactional id is empty")
	// ErrInvalidTimeout means that the timeout is not positive or above the limit (INVALID_TRANSACTION_TIMEOUT).
	ErrInvalidTimeout = errors.New("transaction timeout is out of range")
	// ErrConcurrent means that a write, commit or abort is in progress for the id (CONCURRENT_TRANSACTIONS).
	ErrConcurrent = errors.New("another operation is in progress for the transactional id")
	// ErrFenced means that the epoch does not match (PRODUCER_FENCED, or INVALID_PRODUCER_EPOCH in old versions).
	ErrFenced = errors.New("producer epoch does not match the transactional id")
	// ErrInvalidMapping means that the id is unknown or has another producer id (INVALID_PRODUCER_ID_MAPPING).
	ErrInvalidMapping = errors.New("producer id does not match the transactional id")
	// ErrInvalidState means that the transaction is not in a state that allows this (INVALID_TXN_STATE).
	ErrInvalidState = errors.New("transaction state does not allow the operation")
	// ErrAbortable means that the partition is not in the transaction (TRANSACTION_ABORTABLE).
	ErrAbortable = errors.New("partition is not part of the transaction")
	// ErrNotFound means that the transactional id is unknown (TRANSACTIONAL_ID_NOT_FOUND).
	ErrNotFound = errors.New("transactional id is unknown")
	// ErrUnknownKey means that a record's key has an unknown version. Kafka skips such records.
	ErrUnknownKey = errors.New("unknown record key version")
)
