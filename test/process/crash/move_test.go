package crash

import (
	"context"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/ledger"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/trial"
)

// TestKillWhileMoving is TestKill with partitions that keep moving between three log directories. The writers accept no
// error, and the checks read while the interrupted moves continue.
func TestKillWhileMoving(t *testing.T) {
	rounds, seed := uint64(6*trial.Scale(t)), trial.Seed(t)
	base := t.TempDir()
	dirs := []string{base + "/a", base + "/b", base + "/c"}
	w := &world{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), dir: strings.Join(dirs, ",")}
	w.start()
	moved, interrupted := 0, 0
	for round := range rounds {
		if round%generation == 0 {
			w.renew()
		}
		stopMoving := w.keepMoving(dirs)
		w.load()
		stopMoving()
		w.checkLog()
		copies, _ := filepath.Glob(base + "/*/*-future")
		moved, interrupted = moved+strings.Count(w.process.Log(), `"partition moved"`), interrupted+len(copies)
		w.startKilled()
		w.start()
		if w.check(); t.Failed() {
			t.Fatalf("round %d, seed %d; the server's log:\n%s", round, seed, proc.Tail(w.process.Log(), 60))
		}
	}
	if exit := w.process.Stop(t); exit != 0 {
		t.Errorf("exit status %d", exit)
	}
	t.Logf("%d moves completed, %d interrupted: %+v", moved, interrupted, w.totals)
	for _, dir := range dirs {
		if logs, _ := filepath.Glob(dir + "/*-[0-9]"); len(logs) > 0 {
			ledger.VerifyFiles(t, dir)
		}
	}
}

// keepMoving sends random partitions to random directories, which also redirects and cancels moves.
func (w *world) keepMoving(dirs []string) (stop func()) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.client.Addr))
	if err != nil {
		w.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	rng := rand.New(rand.NewPCG(w.rng.Uint64(), 0))
	move := func() {
		p, request := w.writers[rng.IntN(len(w.writers))].book, kadm.AlterReplicaLogDirsReq{}
		request.Add(dirs[rng.IntN(len(dirs))], kadm.TopicsSet{p.Topic: {p.ID: {}}})
		answer, err := kadm.NewClient(client).AlterBrokerReplicaLogDirs(ctx, 1, request)
		if refused := answer[p.Topic][p.ID].Err; err == nil && refused != nil {
			w.t.Errorf("move %s: %v", p.Name(), refused)
		}
	}
	move()
	var done sync.WaitGroup
	done.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			move()
		}
	})
	return func() {
		cancel()
		client.Close()
		done.Wait()
	}
}
