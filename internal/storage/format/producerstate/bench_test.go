package producerstate

import (
	"testing"

	"tidemark/test/harness/must"
)

// One idempotent append: duplicate check, sequence check, update.
func BenchmarkAppend(b *testing.B) {
	m := newTest(b)
	b.ReportAllocs()
	for i := int64(0); b.Loop(); i++ {
		batch := data(i%64, 0, int32(i/64), 1, i)
		if _, ok := m.Duplicate(batch); ok {
			b.Fatal("duplicate")
		}
		u := m.Begin(Client)
		must.Succeed(b, u.Add(batch))
		m.Apply(u)
		m.SetEndOffset(i + 1)
	}
}

// A follower that catches up stores about this many small transactions with one fetch of 10 MB.
func BenchmarkReplicateTransactions(b *testing.B) {
	m := newTest(b)
	for b.Loop() {
		m.clear()
		u := m.Begin(Replication)
		for i := range int64(60000) {
			must.Succeed(b, u.Add(txn(data(i%64, 0, 0, 1, 2*i))), u.Add(end(i%64, 0, 2*i+1, false, 0)))
		}
		m.Apply(u)
		for _, c := range u.Completed() {
			must.Succeed(b, m.CompleteTxn(c))
		}
	}
}
