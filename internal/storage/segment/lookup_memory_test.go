package segment

import (
	"math/rand/v2"
	"testing"

	"tidemark/record"
)

// batchBudget is a record.Memory that fails the test on a nested reservation, because that could deadlock.
type batchBudget struct {
	t          *testing.T
	held, peak int64
	onWait     func() // runs once, in place of the wait
}

func (m *batchBudget) Acquire(n int64) {
	if wait := m.onWait; wait != nil {
		m.onWait = nil
		wait()
	}
	if m.held > 0 {
		m.t.Errorf("%d bytes were requested while %d were held", n, m.held)
	}
	m.held += n
	m.peak = max(m.peak, m.held)
}

func (m *batchBudget) Release(n int64) { m.held -= n }

// withBudget returns a segment with two batches. Each has the timestamps 0 to 99, after those of the previous one.
func withBudget(t *testing.T, codec record.Codec, recordBytes int) (*Segment, *batchBudget) {
	env, budget := testEnv(t), &batchBudget{t: t}
	env.BatchMemory = budget
	s, err := segmentOf(Create(env, 0, Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 16}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Release)
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, recordBytes)
	for base := int64(0); base < 200; base += 100 {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.Codec = base, codec
		b := record.NewBuilder(o)
		for i := range int64(100) {
			_, _ = random.Read(value) // it never fails
			if err := b.Append(base+i, nil, value, nil); err != nil {
				t.Fatal(err)
			}
		}
		add(t, s, b.Bytes())
	}
	return s, budget
}

func TestLargeBatchesAreLoadedWithinTheBudget(t *testing.T) {
	for name, use := range map[string]func(*Segment) error{
		"lookup": func(s *Segment) error { wantFound(t, s, 150, 150); return nil },
		"largest timestamp": func(s *Segment) error {
			_, _, err := s.MaxTimestamp(sizeOf(t, s))
			return err
		},
		"repair": func(s *Segment) error { return s.EachIntact(func(int64, []byte) error { return nil }) },
		"batches": func(s *Segment) error {
			return s.Batches(0, sizeOf(t, s), func(_ record.Header, load func() ([]byte, error)) error {
				_, err := load()
				return err
			})
		},
		"key index": func(s *Segment) error {
			scan, err := s.ScanRecords()
			if err != nil {
				return err
			}
			defer scan.Close()
			for _, more := scan.Next(); more && err == nil; _, more = scan.Next() {
				_, err = scan.Each(func(*record.Record) {})
			}
			return err
		},
	} {
		for _, codec := range []record.Codec{record.None, record.LZ4} {
			for recordBytes, large := range map[int]bool{500: false, 2000: true} {
				s, budget := withBudget(t, codec, recordBytes)
				if err := use(s); err != nil || budget.held != 0 || (budget.peak > 0) != large {
					t.Errorf("%s, %v, records of %d bytes: %+v, error %v", name, codec, recordBytes, budget, err)
				}
			}
		}
	}
}

func TestLookupUsesTimeStepsThatWereBuiltWhileItWaited(t *testing.T) {
	s, budget := withBudget(t, record.LZ4, 2000)
	budget.onWait = func() {
		wantFound(t, s, 10, 10)
		wantFound(t, s, 20, 20)
	}
	wantFound(t, s, 30, 30)
	if n := s.env.Metrics.TimeStepSearches.Load(); n != 1 || budget.held != 0 {
		t.Errorf("%d searches of time steps, %d bytes held", n, budget.held)
	}
}
