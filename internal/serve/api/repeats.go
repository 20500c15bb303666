package api

import (
	"fmt"
	"reflect"
)

// For some APIs, Kafka returns a full result for each duplicate name. Without a limit, a small request could therefore
// produce a huge response.
const (
	// maxRepeatedBytes limits the results for all duplicates in one request.
	maxRepeatedBytes = 4 << 20
	// minRepeatedBytes is the minimum charge, which accounts for the time that even a small result takes.
	minRepeatedBytes = 1 << 10
)

var errRepeats = fmt.Errorf("the request repeats names so often that the duplicate results exceed %d MiB: name each "+
	"group, resource or partition once", maxRepeatedBytes>>20)

// seenNames finds the repeated names of a request.
type seenNames[K comparable] map[K]struct{}

// seenBefore records a name and reports whether it was seen before.
func (s seenNames[K]) seenBefore(name K) bool {
	oldLen := len(s)
	s[name] = struct{}{}
	return len(s) == oldLen
}

// chargeRepeat counts the response to a repeated name. Above the limit it returns false, and the handler should stop.
func (c *call) chargeRepeat(bytes int64) bool {
	if c.repeated += max(bytes, minRepeatedBytes); c.repeated > maxRepeatedBytes {
		c.closeErr = errRepeats
	}
	return c.closeErr == nil
}

// memoryOf returns the in-memory size of part of a response, which exceeds its encoded size.
func memoryOf(pointer any) int64 { return memoryBehind(reflect.ValueOf(pointer)) }

// memoryBehind returns the memory that v refers to.
func memoryBehind(v reflect.Value) (n int64) {
	switch v.Kind() {
	case reflect.String:
		return int64(v.Len())
	case reflect.Pointer:
		if !v.IsNil() {
			return int64(v.Type().Elem().Size()) + memoryBehind(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += memoryBehind(v.Field(i))
		}
	case reflect.Slice:
		element := v.Type().Elem()
		n = int64(v.Len()) * int64(element.Size())
		if kind := element.Kind(); kind == reflect.String || kind == reflect.Struct {
			for i := range v.Len() {
				n += memoryBehind(v.Index(i))
			}
		}
	}
	return n
}
