package cleaner

import (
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

// marker returns the offset and the outcome of the marker that has really ended the transaction with a record at an
// offset.
func (s txnScript) marker(offset int64) (int64, selfheal.Outcome) {
	isMarker := func(word string) bool { return word[0] != 'd' && word[1] == s[offset][1] }
	at := offset + int64(slices.IndexFunc(s[offset:], isMarker))
	if s[at][0] == 'c' {
		return at, selfheal.Commit
	}
	return at, selfheal.Abort
}

// trueAnswer says what has really become of a transaction in a lost range.
func (s txnScript) trueAnswer(lost selfheal.OffsetSpan, t *selfheal.InterruptedTxn) selfheal.Outcome {
	if at, outcome := s.marker(t.FirstOffset); at <= lost.Last {
		return outcome
	}
	return selfheal.Continue
}

// intactCommitted returns the offsets that a read_committed consumer should get after the loss. The log ends with a
// record outside of any transaction.
func (s txnScript) intactCommitted() (offsets []int64) {
	for offset := range int64(len(s)) {
		if s[offset][0] != 'd' || s.isCorrupt(offset) {
			continue
		}
		if _, outcome := s.marker(offset); outcome == selfheal.Commit {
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

// An operator who knows the real outcomes must get the real result, and is never refused.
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
	for _, s := range scripts {
		for _, hasIndexes := range []bool{true, false} {
			w := s.write(t)
			if !hasIndexes {
				w.loseTxnIndexes()
			}
			c, err := w.answer(s.trueAnswer)
			if err == nil && len(c.Offsets) > 0 {
				err = w.accept(c)
			}
			if err != nil {
				t.Fatalf("%v with indexes %t and %v: %v", s, hasIndexes, c.Outcomes, err)
			}
			if got, want := w.committed(), s.intactCommitted(); !slices.Equal(got, want) {
				t.Errorf("%v with indexes %t and %v: committed %v, want %v", s, hasIndexes, c.Outcomes, got, want)
			}
		}
	}
}

// The suggestions may hide committed records, but must be accepted, and must end every transaction.
func TestSuggestionsLeaveNoTransactionOpen(t *testing.T) {
	rng := rand.New(rand.NewPCG(trial.Seed(t), 2))
	for range trial.Count(1000, 100) {
		s := randomTxnScript(rng)
		w := s.write(t)
		if rng.IntN(2) == 0 {
			w.loseTxnIndexes()
		}
		if c := w.consent(); len(c.Offsets) > 0 {
			must.Succeed(t, w.accept(c))
		}
		if end := w.log.EndOffset(); w.log.LastStableOffset(end) != end {
			t.Errorf("%v is stable only up to offset %d", s, w.log.LastStableOffset(end))
		}
	}
}

func TestEachRangeNeedsItsOwnAnswer(t *testing.T) {
	w := txnScript(strings.Fields("d0 d0! d0 c0! d0 a0! d0 c0")).write(t)
	c := selfheal.LossConsent{Offsets: w.consent().Offsets, Outcomes: map[selfheal.TxnKey]selfheal.Outcome{}}
	w.wantRefusal("--transaction 0=continue", c)
	c.Outcomes[selfheal.TxnKey{FirstOffset: 0}] = selfheal.Continue
	w.wantRefusal("--transaction 0@3=abort", c)
	c.Outcomes[selfheal.TxnKey{FirstOffset: 0, LaterRange: 3}] = selfheal.Commit
	must.Succeed(t, w.accept(c)) // the index proves the abort at offset 5
	if got := w.committed(); !slices.Equal(got, []int64{0, 2, 6, 8}) {
		t.Errorf("committed %v, want offsets 0, 2, 6 and 8", got)
	}
}

// The abort at offset 3 belongs to the transaction from offset 2, and proves nothing about offset 0.
func TestLaterAbortIsNoProofForAContinuedTransaction(t *testing.T) {
	w := txnScript(strings.Fields("d0 c0! d0 a0! d0 c0")).write(t)
	c := w.consent()
	c.Outcomes = map[selfheal.TxnKey]selfheal.Outcome{{FirstOffset: 0}: selfheal.Continue}
	w.wantRefusal("--transaction 0@3=", c)
}
