package cleaner

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// A txnScript has one word for each offset. Its letter is d for data, c for a commit or a for an abort, and its digit
// is the producer id. An exclamation mark makes the batch corrupt.
type txnScript []string

func (s txnScript) isCorrupt(offset int64) bool {
	return offset < int64(len(s)) && strings.HasSuffix(s[offset], "!")
}

// outcome returns how the transaction with a record at an offset has really ended.
func (s txnScript) outcome(offset int64) selfheal.Outcome {
	isMarker := func(word string) bool { return word[0] != 'd' && word[1] == s[offset][1] }
	rest := s[offset:]
	if rest[slices.IndexFunc(rest, isMarker)][0] == 'c' {
		return selfheal.Commit
	}
	return selfheal.Abort
}

// intactCommitted returns the offsets that a read_committed consumer should get after the loss. The log ends with a
// record outside of any transaction.
func (s txnScript) intactCommitted() (offsets []int64) {
	for offset := range int64(len(s)) {
		if s[offset][0] == 'd' && !s.isCorrupt(offset) && s.outcome(offset) == selfheal.Commit {
			offsets = append(offsets, offset)
		}
	}
	return append(offsets, int64(len(s)))
}

func (s txnScript) write(t *testing.T) *testLog {
	w := newTestLog(t, uncompacted())
	must.Succeed(t, w.open())
	for _, word := range s {
		producer := int64(word[1] - '0')
		if word[0] == 'd' {
			must.Value(w.append(w.batchOptions(producer, record.None, true), kv{"k", value("v")}))
		} else {
			must.Succeed(t, w.end(producer, word[0] == 'c'))
		}
	}
	must.Value(w.append(w.batchOptions(-1, record.None, false), kv{"k", value("v")}))
	must.Succeed(t, w.log.Roll())
	w.corruptBatches(func(h record.Header) bool { return s.isCorrupt(h.BaseOffset) })
	return w
}

func randomTxnScript(rng *rand.Rand) (s txnScript) {
	open := make([]bool, 1+rng.IntN(3))
	add := func(letter byte, producer, percentCorrupt int) {
		word := fmt.Sprintf("%c%d", letter, producer)
		if rng.IntN(100) < percentCorrupt {
			word += "!"
		}
		s = append(s, word)
		open[producer] = letter == 'd'
	}
	for range 3 + rng.IntN(10) {
		producer := rng.IntN(len(open))
		if open[producer] && rng.IntN(3) > 0 {
			add("ca"[rng.IntN(2)], producer, 60)
		} else {
			add('d', producer, 20)
		}
	}
	for producer := range open {
		if open[producer] {
			add("ca"[rng.IntN(2)], producer, 30)
		}
	}
	return s
}

// loseTxnIndexes leaves the log without proof of its lost aborts.
func (w *testLog) loseTxnIndexes() {
	for _, name := range w.names() {
		if strings.HasSuffix(name, layout.TxnIndex) {
			must.Succeed(w.t, w.mem.Remove(testDir+"/"+name))
		}
	}
	must.Succeed(w.t, w.reopen(true))
	w.corruptBatches(between(0, 0)) // finds the corruption again
}

// An operator who knows the real outcomes must get the real result, unless accept-loss refuses.
func TestTrueAnswersGiveTheTrueResult(t *testing.T) {
	scripts := []txnScript{
		strings.Fields("d0 d1 c1! d0 c0! d1 a1"),
		strings.Fields("d0 d1 a1! d0 c0! d1 c1"),
		strings.Fields("d1 d0 c0! d2 a2! d0 a0! c1 d0 c0"),
	}
	rng := rand.New(rand.NewPCG(trial.Seed(t), 1))
	for range trial.Count(1000, 100) {
		scripts = append(scripts, randomTxnScript(rng))
	}
	accepted := 0
	for _, s := range scripts {
		for _, hasIndexes := range []bool{true, false} {
			w := s.write(t)
			if !hasIndexes {
				w.loseTxnIndexes()
			}
			c, err := w.answer(func(txn *selfheal.InterruptedTxn) selfheal.Outcome { return s.outcome(txn.FirstOffset) })
			if err == nil {
				err = w.accept(c)
			}
			if errors.As(err, new(*selfheal.LossRefusedError)) {
				continue
			}
			must.Succeed(t, err)
			accepted++
			if got, want := w.committed(), s.intactCommitted(); !slices.Equal(got, want) {
				t.Errorf("%v with indexes %t and %v: committed %v, want %v", s, hasIndexes, c.Outcomes, got, want)
			}
		}
	}
	if accepted < len(scripts) {
		t.Errorf("only %d of %d losses were accepted", accepted, 2*len(scripts))
	}
}

// Two markers of a producer are lost, and the transaction index proves that the second was an abort.
func TestContinuedTransactionMeetsALostAbort(t *testing.T) {
	w := txnScript(strings.Fields("d0 c0! d0 a0! d0 c0")).write(t)
	c := w.consent()
	c.Outcomes = map[int64]selfheal.Outcome{0: selfheal.Continue}
	must.Succeed(t, w.accept(c))
	if got := w.committed(); !slices.Equal(got, []int64{4, 6}) {
		t.Errorf("committed %v, want only offsets 4 and 6", got)
	}
}

// The commit at offset 2 is lost, and other transactions take the markers at offsets 2 and 4. The abort at offset 6
// proves nothing about offset 1.
func TestDeferredMarkerIsNoProofOfAnAbort(t *testing.T) {
	w := txnScript(strings.Fields("d1 d0 c0! d2 a2! d0 a0! c1 d0 c0")).write(t)
	if c := w.consent(); c.Outcomes[1] == "" {
		t.Errorf("the operator is not asked about offset 1: %v", c.Outcomes)
	}
}
