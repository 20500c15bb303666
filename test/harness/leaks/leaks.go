// Package leaks finds the segment references that a test has left. It does not import commitlog, whose tests use it.
package leaks

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog/logview"
)

// Log is a commitlog.Log.
type Log interface {
	Abandon() error
	Listing() *logview.Snapshot
}

// Check abandons a log unless it is closed, and returns an error if one of its segments is still referenced.
func Check(l Log) error {
	err := l.Abandon()
	for _, s := range l.Listing().Segments {
		if s.Acquire() {
			s.Release()
			err = errors.Join(err, fmt.Errorf("%s is still referenced", s.LogName()))
		}
	}
	return err
}
