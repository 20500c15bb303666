package scrub

import (
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// rereadStepBytes is how much [Reread] reads between two calls of pace.
const rereadStepBytes = 1 << 20

// Reread runs the check of a referenced segment to its end and renews the seal. Afterwards, all corruption of the
// segment is known. It calls pace with the size of each step and stops if pace fails. Other errors are I/O errors.
func Reread(store *verification.Store, check *segment.Recheck, pace func(bytes int) error) error {
	for whole := false; !whole; {
		n, done, err := check.Step(rereadStepBytes)
		if err == nil || done && segment.IsUnstored(err) { // the caller may be about to free the full disk
			err = pace(int(n))
		}
		if err != nil {
			return err
		}
		whole = done
	}
	store.Renew(check.Segment())
	return nil
}
