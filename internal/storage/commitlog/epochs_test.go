package commitlog

import (
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// A clean startup and NoteEpoch leave the file alone, but it is written before any record or clean shutdown marker.
func TestDeferredEpochs(t *testing.T) {
	appendIn := func(epoch int32) func(*Log) error {
		return func(l *Log) error {
			batch := newBatch(record.None, -1, 0, []row{{ts: 1, value: "v"}})
			_, err := l.AppendAsLeader(batch, AppendOptions{LeaderEpoch: epoch})
			return err
		}
	}
	const before, noted = "0\n2\n0 0\n1 1\n", "0\n2\n0 0\n2 1\n"
	for name, c := range map[string]struct {
		epoch int32
		next  func(*Log) error
		want  string
	}{
		"append":                  {2, appendIn(2), noted},
		"append in the old epoch": {0, appendIn(0), "0\n1\n0 0\n"},
		"flush":                   {2, (*Log).Flush, noted},
		"flush of the epochs":     {2, (*Log).FlushEpochs, noted},
		"close":                   {2, (*Log).CloseUnsynced, noted},
	} {
		w := newTestLog(t, smallConfig())
		expect := func(when, want string) {
			got, err := vfs.ReadFile(w.mem, testDir+"/"+checkpoint.LeaderEpochFile)
			if err != nil || string(got) != want {
				t.Errorf("%s, %s: the file has %q, want %q (%v)", name, when, got, want, err)
			}
		}
		must.Succeed(t, w.open())
		must.Succeed(t, appendIn(0)(w.log))
		must.Succeed(t, w.log.AssignEpoch(1))
		must.Succeed(t, w.close())
		w.fs = faultfs.Wrap(w.mem, faultfs.Func(func(op faultfs.Op, file string) error {
			if op == faultfs.WriteAt && strings.HasSuffix(file, layout.Log) {
				expect("at the write", c.want)
			}
			return nil
		}))
		must.Succeed(t, w.open())
		must.Succeed(t, w.log.NoteEpoch(c.epoch))
		expect("before", before)
		must.Succeed(t, c.next(w.log))
		expect("afterwards", c.want)
		must.Succeed(t, w.log.Abandon())
	}
}
