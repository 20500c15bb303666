// Package sample has a mutant of every operator and with every outcome.
package sample

import "errors"

type file struct {
	size, synced int
	closed       bool
}

func (f *file) Sync() error {
	if f.closed {
		return errors.New("closed")
	}
	f.synced = f.size
	return nil
}

func (f *file) write(n int) error {
	if n > 0 && !f.closed {
		f.size += n
	}
	return f.Sync()
}

func (f *file) drain(done chan struct{}) {
	for f.size != 0 {
		f.size--
	}
	close(done)
}
