package voter

import (
	"testing"

	"tidemark/test/harness/must"
)

// A controller that was catching up has fetched a batch without a sync.
func TestLogIsDurableBeforeItsNodeVotes(t *testing.T) {
	for name, begin := range map[string]func(Options) error{
		"grant": func(o Options) error { return grantVote(o, blankBallot(o.Log.LastEpoch())) },
		"start": func(o Options) error { _, err := Start(o); return err },
	} {
		w := quietQuorum(t, 3, 3)
		n := w.nodes[1]
		files := n.disk.files.CrashClone(w.rng, 1)
		log := n.newLog(files)
		must.Value(Recover(n.options(log), true))
		check(t, log.Append(dataBatch(w, log.EndOffset(), log.LastEpoch(), 1)))
		check(t, begin(n.options(log)))
		after := n.newLog(files.CrashClone(w.rng, 0))
		must.Value(Recover(n.options(after), true))
		if after.EndOffset() != log.EndOffset() {
			t.Errorf("%s: the log ends at %d, and after a power loss at %d", name, log.EndOffset(), after.EndOffset())
		}
	}
}
