package replica

import (
	"errors"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
)

func transactional(t *testing.T, id int64, epoch int16, sequence int32) []byte {
	t.Helper()
	o := record.DefaultBuilderOptions()
	o.Transactional, o.ProducerID, o.ProducerEpoch, o.BaseSequence = true, id, epoch, sequence
	return batch(t, o, baseTime)
}

func marker(t *testing.T, id int64, epoch int16) []byte {
	t.Helper()
	o := record.DefaultBuilderOptions()
	o.ProducerID, o.ProducerEpoch = id, epoch
	b, err := record.EndTxnMarker(o, baseTime, record.EndTxn{Commit: true})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// verifying returns a leader partition that requires verified transactions.
func verifying(t *testing.T) *Partition {
	p := testPartition(t, commitlog.DefaultConfig())
	lead(t, p, 0, self)
	return p
}

func begin(t *testing.T, p *Partition, id int64, epoch int16, sequence int32, txnV2 bool) *Verification {
	t.Helper()
	v, err := p.BeginVerification(id, epoch, sequence, txnV2)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func appendVerified(p *Partition, batch []byte, v *Verification) error {
	_, err := p.Append(batch, AppendOptions{LeaderEpoch: NoEpoch, Verification: v})
	return err
}

func appendMarker(t *testing.T, p *Partition, id int64, epoch int16) {
	t.Helper()
	if _, err := p.Append(marker(t, id, epoch), AppendOptions{Origin: commitlog.OriginCoordinator,
		LeaderEpoch: NoEpoch}); err != nil {
		t.Fatal(err)
	}
}

func TestATransactionBeginsOnlyWhenVerified(t *testing.T) {
	p := verifying(t)
	if err := appendVerified(p, transactional(t, 7, 0, 0), nil); !errors.Is(err, commitlog.ErrInvalidTxnState) {
		t.Fatalf("not verified: %v", err)
	}
	v := begin(t, p, 7, 0, 0, false)
	if v == nil {
		t.Fatal("nothing to verify before the first batch")
	}
	if err := appendVerified(p, transactional(t, 7, 0, 0), v); err != nil {
		t.Fatal(err)
	}
	if v := begin(t, p, 7, 0, 1, false); v != nil {
		t.Error("an open transaction is verified again")
	}
	if err := appendVerified(p, transactional(t, 7, 0, 1), nil); err != nil {
		t.Errorf("the transaction is open: %v", err)
	}
	appendMarker(t, p, 7, 0)
	if v := begin(t, p, 7, 0, 2, false); v == nil {
		t.Error("the next transaction is not verified")
	}
}

func TestAResponseThatIsOutOfDateOpensNoTransaction(t *testing.T) {
	p := verifying(t)
	v := begin(t, p, 7, 0, 0, false)
	appendMarker(t, p, 7, 0) // the transaction ended in the meantime
	if err := appendVerified(p, transactional(t, 7, 0, 0), v); !errors.Is(err, commitlog.ErrInvalidTxnState) {
		t.Errorf("%v, want the append refused", err)
	}
	again := begin(t, p, 7, 0, 0, false)
	if err := appendVerified(p, transactional(t, 7, 0, 0), v); !errors.Is(err, commitlog.ErrInvalidTxnState) {
		t.Errorf("the old answer with a new question: %v", err)
	}
	if err := appendVerified(p, transactional(t, 7, 0, 0), again); err != nil {
		t.Error(err)
	}
}

// EndTxn is answered before the markers are written, so a marker may arrive while the next transaction is being
// verified. Under transactions v2, the marker has the epoch of that next transaction.
func TestTheMarkerBeforeDoesNotEndAVerificationUnderTransactionsV2(t *testing.T) {
	p := verifying(t)
	if err := appendVerified(p, transactional(t, 7, 0, 0), begin(t, p, 7, 0, 0, true)); err != nil {
		t.Fatal(err)
	}
	v := begin(t, p, 7, 1, 0, true)
	if v == nil {
		t.Fatal("the next transaction is not verified")
	}
	appendMarker(t, p, 7, 1)
	if err := appendVerified(p, transactional(t, 7, 1, 0), v); err != nil {
		t.Fatal(err)
	}
	appendMarker(t, p, 7, 2)
	if err := appendVerified(p, transactional(t, 7, 2, 0), v); !errors.Is(err, commitlog.ErrInvalidTxnState) {
		t.Errorf("the answer about the transaction before: %v, want the append refused", err)
	}
	late := begin(t, p, 7, 2, 0, true)
	appendMarker(t, p, 7, 3) // the transaction was ended meanwhile
	if err := appendVerified(p, transactional(t, 7, 3, 0), late); !errors.Is(err, commitlog.ErrInvalidTxnState) {
		t.Errorf("%v, want the append refused", err)
	}
}

func TestABatchDoesNotOvertakeOneThatIsVerified(t *testing.T) {
	p := verifying(t)
	begin(t, p, 7, 0, 0, false)
	v := begin(t, p, 7, 0, 3, false)
	var outOfOrder *producerstate.OutOfOrderSequenceError
	if err := appendVerified(p, transactional(t, 7, 0, 3), v); !errors.As(err, &outOfOrder) {
		t.Errorf("%v, want out of order", err)
	}
	if err := appendVerified(p, transactional(t, 7, 0, 0), v); err != nil {
		t.Error(err)
	}
}

func TestUnderTransactionsV2TheFirstBatchHasSequence0(t *testing.T) {
	p := verifying(t)
	v := begin(t, p, 7, 0, 5, true)
	var outOfOrder *producerstate.OutOfOrderSequenceError
	if err := appendVerified(p, transactional(t, 7, 0, 5), v); !errors.As(err, &outOfOrder) {
		t.Errorf("%v, want out of order", err)
	}
	classic := begin(t, p, 8, 0, 5, false)
	if err := appendVerified(p, transactional(t, 8, 0, 5), classic); err != nil {
		t.Errorf("an unknown classic producer may begin anywhere: %v", err)
	}
}

func TestAnEpochThatIsOverIsNotVerified(t *testing.T) {
	p := verifying(t)
	if err := appendVerified(p, transactional(t, 7, 2, 0), begin(t, p, 7, 2, 0, true)); err != nil {
		t.Fatal(err)
	}
	var over *producerstate.InvalidProducerEpochError
	if _, err := p.BeginVerification(7, 1, 0, true); !errors.As(err, &over) {
		t.Errorf("%v, want an invalid epoch", err)
	}
	if v := begin(t, p, 7, 3, 0, true); v == nil {
		t.Error("a later epoch begins another transaction")
	}
}

// A reassignment that removes a replica raises the epoch although the leader stays.
func TestAVerificationOutlivesAnEpochOfTheSameLeader(t *testing.T) {
	p := verifying(t)
	v := begin(t, p, 7, 0, 0, false)
	lead(t, p, 1, self)
	if err := appendVerified(p, transactional(t, 7, 0, 0), v); err != nil {
		t.Error(err)
	}
}

func TestABreakInTheLeadershipMakesTheProducerRetry(t *testing.T) {
	for _, between := range []int32{other, -1} {
		p := verifying(t)
		v := begin(t, p, 7, 0, 0, false)
		if err := p.apply(State{Leader: between, LeaderEpoch: 1, Replicas: []int32{self, other}}); err != nil {
			t.Fatal(err)
		}
		lead(t, p, 2, self)
		if err := appendVerified(p, transactional(t, 7, 0, 0), v); !errors.Is(err, ErrNotLeader) {
			t.Errorf("after leader %d: got %v, want ErrNotLeader", between, err)
		}
		if err := appendVerified(p, transactional(t, 7, 0, 0), begin(t, p, 7, 0, 0, false)); err != nil {
			t.Errorf("the retry after leader %d: %v", between, err)
		}
	}
}

func TestAMarkerUnderTransactionsV2HasALaterEpoch(t *testing.T) {
	p := verifying(t)
	if err := appendVerified(p, transactional(t, 7, 0, 0), begin(t, p, 7, 0, 0, true)); err != nil {
		t.Fatal(err)
	}
	o := AppendOptions{Origin: commitlog.OriginCoordinator, LeaderEpoch: NoEpoch, TransactionVersion: 2}
	var over *producerstate.InvalidProducerEpochError
	if _, err := p.Append(marker(t, 7, 0), o); !errors.As(err, &over) {
		t.Errorf("%v, want an invalid epoch", err)
	}
	if _, err := p.Append(marker(t, 7, 1), o); err != nil {
		t.Error(err)
	}
}

// When there are too many verifications the oldest are forgotten, one for each new one.
func TestTheOldestVerificationMakesRoom(t *testing.T) {
	p := verifying(t)
	first, second := begin(t, p, 0, 0, 0, false), begin(t, p, 1, 0, 0, false)
	for id := int64(2); id <= maxVerifications; id++ {
		begin(t, p, id, 0, 0, false)
	}
	if begin(t, p, 1, 0, 0, false) != second {
		t.Error("the second is forgotten, too")
	}
	if begin(t, p, 0, 0, 0, false) == first {
		t.Error("the oldest is still there")
	}
}

// A non-transactional batch must not overtake a batch that is being verified either.
func TestVerificationHoldsUpPlainBatches(t *testing.T) {
	p := verifying(t)
	begin(t, p, 7, 0, 3, false)
	o := record.DefaultBuilderOptions()
	o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, 5
	var order *producerstate.OutOfOrderSequenceError
	if err := appendVerified(p, batch(t, o, baseTime), nil); !errors.As(err, &order) {
		t.Errorf("sequence 5 while 3 is verified: %v", err)
	}
	o.BaseSequence = 3
	if err := appendVerified(p, batch(t, o, baseTime), nil); err != nil {
		t.Error(err)
	}
}

// Kafka: VerificationStateEntry.maybeUpdateLowestSequenceAndEpoch.
func TestVerificationKeepsTheLowestSequenceOfTheNewestEpoch(t *testing.T) {
	for epoch := range int16(2) {
		p := verifying(t)
		begin(t, p, 7, 0, 3, false)
		v := begin(t, p, 7, epoch, 0, false)
		err := appendVerified(p, transactional(t, 7, epoch, 3), v)
		if !errors.As(err, new(*producerstate.OutOfOrderSequenceError)) {
			t.Errorf("epoch %d: %v, want out of order", epoch, err)
		}
	}
}
