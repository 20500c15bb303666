package cli

import "errors"

type temporaryError struct{ error }

func (e temporaryError) Unwrap() error { return e.error }

// Temporary marks a non-nil error as one that another attempt may not have.
func Temporary(err error) error { return temporaryError{err} }

// IsTemporary reports whether err wraps a result of [Temporary].
func IsTemporary(err error) bool { return errors.As(err, new(temporaryError)) }
