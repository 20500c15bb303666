package verification

import (
	"testing"
	"time"

	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// A power loss can destroy an entry and leave later ones. A new entry of the same size must not revive those.
func TestEntriesAfterATornOneStayLost(t *testing.T) {
	disk := vfs.NewMem()
	env := &segment.Env{Clock: time.Now}
	env.SetDir("/")
	s := NewStore(Options{Env: env, FS: disk, Segments: func() []*segment.Segment { return nil }})
	outdated, current := segment.TxnSeal{EndOffset: 1}, segment.TxnSeal{EndOffset: 2}
	data := append([]byte(magic), make([]byte, frameSize+txnSealSize)...)
	must.Succeed(t, vfs.WriteFileAtomic(disk, s.path(), appendFrame(data, encodeTxnSeal(outdated))))
	must.Succeed(t, s.PutTxnSeal(current))
	if got := must.Value(readFile(disk, s.path())).txns; got != current {
		t.Errorf("got %+v, want %+v", got, current)
	}
}
