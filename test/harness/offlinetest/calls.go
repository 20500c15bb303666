package offlinetest

import (
	"strings"
	"sync/atomic"

	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// CountCalls returns a file system that counts the calls of one kind for the names with a suffix.
func CountCalls(fsys vfs.FS, counted faultfs.Op, suffix string) (vfs.FS, *atomic.Int64) {
	calls := new(atomic.Int64)
	return faultfs.Wrap(fsys, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == counted && strings.HasSuffix(name, suffix) {
			calls.Add(1)
		}
		return nil
	})), calls
}
