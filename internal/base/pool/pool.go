// Package pool reuses large objects without keeping them alive. An idle object in a plain sync.Pool survives a garbage
// collection, so it would count against the memory limit although no budget covers it.
package pool

import (
	"sync"
	"weak"
)

// Get returns an object that was added with [PutWeak] or p.Put, or nil if there is none. p.New must be nil.
func Get[T any](p *sync.Pool) *T {
	for {
		switch item := p.Get().(type) {
		case *T:
			return item
		case weak.Pointer[T]:
			if object := item.Value(); object != nil {
				return object
			}
		default:
			return nil
		}
	}
}

// PutWeak offers an object for reuse until the next garbage collection, which frees it.
func PutWeak[T any](p *sync.Pool, object *T) { p.Put(weak.Make(object)) } //nolint:staticcheck // it is a single pointer
