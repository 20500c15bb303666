// Package bucket defines the interface to object storage, and implements it on a file system.
package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// ErrNotFound is wrapped by the error for a key without an object. It is not fs.ErrNotExist on purpose: code that
// rebuilds a missing local file must not mistake a lost object for one.
var ErrNotFound = errors.New("no such object")

// ErrArchived is wrapped by the error for an object that cannot be read until it is restored from an archive.
var ErrArchived = errors.New("the object is in an archive class")

// ErrDenied is wrapped by the error for a request that the credentials have no permission for.
var ErrDenied = errors.New("permission denied")

// ToEnd is the range end that makes Get read to the end of the object.
const ToEnd = -1

// ErrTooLong means that the body of a Put exceeds its maxSize.
var ErrTooLong = errors.New("the body is longer than announced")

// CheckRange rejects an invalid range for Get.
func CheckRange(from, to int64) error {
	if from < 0 || to < from && to != ToEnd {
		return fmt.Errorf("invalid range from %d to %d", from, to)
	}
	return nil
}

// Store holds objects under keys. It is safe for concurrent use, and every call ends when its context does. An error
// identifies the object, or the setting that is wrong, and never contains a secret.
type Store interface {
	// Get returns the bytes [from, to) of an object, or fewer if the object ends earlier. A body that is truncated in
	// transit returns an error, never io.EOF.
	Get(ctx context.Context, key string, from, to int64) (io.ReadCloser, error)
	// Put stores body durably and atomically, and returns its size. maxSize is an upper bound of that size.
	Put(ctx context.Context, key string, body io.Reader, maxSize int64) (int64, error)
	// List returns the objects that q selects, in the byte order of their keys.
	List(ctx context.Context, q Query) ([]Object, error)
	// Delete removes an object. It succeeds if there is none.
	Delete(ctx context.Context, key string) error
}

// Query selects objects.
type Query struct {
	Prefix string
	// After excludes all keys up to and including this one.
	After string
	// Shallow collapses keys with a slash after Prefix into one entry that ends with that slash, like S3's delimiter.
	Shallow bool
}

// Object is an entry of a listing.
type Object struct {
	Key       string
	SizeBytes int64
	Modified  time.Time
	// ArchiveClass is the storage class if that class cannot be read directly, and otherwise "".
	ArchiveClass string
}

// ConfirmDeleted checks a listed key for which Get has returned notFound. It fails if the store still lists the key,
// because a concurrent deletion then does not explain the response.
func ConfirmDeleted(ctx context.Context, store Store, key string, notFound error) error {
	listed, err := store.List(ctx, Query{Prefix: key})
	if err == nil && len(listed) > 0 && listed[0].Key == key {
		return fmt.Errorf("%w, although it is listed; check the object storage and any proxy in front of it", notFound)
	}
	return err
}

// UnfinishedStore is implemented by a [Store] in which an interrupted Put can leave parts behind that List does not
// show.
type UnfinishedStore interface {
	// ListUnfinished returns the keys under prefix that have such parts. Modified is when the Put began.
	ListUnfinished(ctx context.Context, prefix string) ([]Object, error)
	// DeleteUnfinished removes the parts of a key. It succeeds if there are none.
	DeleteUnfinished(ctx context.Context, key string) error
}
