package inspect

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"tidemark/test/harness/must"
)

func TestSharesBoundTheTrueCounts(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	format := ShareFormat(func(r *DecodedRecord) []byte { return r.Key })
	for _, capacity := range []int{64, 1 << 20} {
		shares, want := Shares{Capacity: capacity}, map[string]int64{}
		for i := range 20_000 {
			key := fmt.Sprint(rng.IntN(5000))
			if i > 10_000 && i%4 == 0 { // the frequent key appears late
				key = "hot"
			}
			want[key]++
			text := must.Value(format(nil, &DecodedRecord{Record: Record{Key: Text(key)}}))
			must.Succeed(t, shares.Add(Line{Text: text}))
		}
		listed := shares.Largest(1 << 20)
		if len(listed) > capacity || string(listed[0].Value) != "hot" || (shares.MaxUnlisted > 0) != (capacity == 64) {
			t.Errorf("capacity %d: %d values, first %+v, MaxUnlisted %d", capacity, len(listed), listed[0], shares.MaxUnlisted)
		}
		for _, s := range listed {
			if n := want[string(s.Value)]; n < s.Records || n > s.Records+s.Uncounted {
				t.Errorf("capacity %d: %+v for %d records", capacity, s, n)
			}
			delete(want, string(s.Value))
		}
		for key, n := range want {
			if n > shares.MaxUnlisted {
				t.Errorf("capacity %d: %s has %d records, but is not listed", capacity, key, n)
			}
		}
	}
}

func TestSharesKeepSimilarValuesApart(t *testing.T) {
	long := strings.Repeat("k", 1000)
	var shares Shares
	for _, key := range []Text{nil, {}, Text(long + "a"), Text(long + "b")} {
		format := ShareFormat(func(*DecodedRecord) []byte { return key })
		must.Succeed(t, shares.Add(Line{Text: must.Value(format(nil, new(DecodedRecord)))}))
	}
	if all := shares.Largest(10); len(all) != 4 || !all[3].Truncated || len(all[3].Value) != maxShareValue {
		t.Errorf("got %d values, the last %+v", len(all), all[len(all)-1])
	}
}
