package api

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// The code is that of the innermost error that has one, however it is wrapped.
func TestCode(t *testing.T) {
	for _, c := range []struct {
		err  error
		want int16
	}{
		{nil, 0},
		{errors.New("ours"), -1},
		{fmt.Errorf("append: %w", replica.ErrNotEnoughReplicas), 19},
		{fmt.Errorf("%w: %w", commitlog.ErrFailed, &fs.PathError{Op: "write", Err: fs.ErrPermission}), 56},
		{&fs.PathError{Op: "read", Err: fs.ErrPermission}, 56},
		{&logdir.OfflineError{Dir: "d"}, 56},
		{&commitlog.AppendError{Reason: commitlog.ErrCorruptMessage}, 2},
		{&commitlog.OffsetOutOfRangeError{}, 1},
	} {
		if got := code(c.err); got != c.want {
			t.Errorf("%v: got %d, want %d", c.err, got, c.want)
		}
	}
}
