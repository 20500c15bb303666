// Package must ends a test when a step fails that the test relies on. It imports only the standard library, so the
// tests of every package can use it.
package must

import (
	"errors"
	"testing"
)

// Succeed ends the test unless all errors are nil.
func Succeed(t testing.TB, errs ...error) {
	if err := errors.Join(errs...); err != nil {
		t.Helper()
		t.Fatal(err)
	}
}

// Value returns the result of a call, and panics if the call failed. A panic also ends the other tests of the package,
// so prefer [Succeed] for calls of the code under test.
func Value[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
