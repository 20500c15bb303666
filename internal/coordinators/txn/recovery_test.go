package txn

import (
	"errors"
	"testing"
)

func TestInitReplacesTheProducerIDOnlyAfterALoss(t *testing.T) {
	bumped, replaced, ahead := Producer{0, 6}, Producer{1, 1}, EpochCheck{Highest: 9, Written: 8}
	for name, c := range map[string]struct {
		check          EpochCheck
		expected, want Producer
	}{
		"nothing lost":               {EpochCheck{Highest: 5, Written: 5, Complete: true}, NoProducer, bumped},
		"partition is ahead":         {ahead, NoProducer, replaced},
		"survivor resumes":           {ahead, Producer{0, 9}, replaced},
		"zombie resumes":             {ahead, Producer{0, 5}, NoProducer},
		"a broker is away":           {EpochCheck{}, NoProducer, bumped},
		"resumption without a loss":  {EpochCheck{}, Producer{0, 5}, bumped},
		"zombie without a loss":      {EpochCheck{}, Producer{0, 4}, NoProducer},
		"later epoch without a loss": {EpochCheck{}, Producer{0, 9}, NoProducer},
	} {
		m := New(Options{MaxTimeoutMs: 1, Version: func() int16 { return version2 },
			NewProducerID: func() (int64, error) { return 1, nil }})
		stored := newValue()
		stored.Producer = Producer{0, 5}
		if err := m.Replay(EncodeKey("id"), stored.AppendTo(nil, flexibleVersion)); err != nil {
			t.Fatal(err)
		}
		got, _, err := m.InitChecked("id", 1, c.expected, c.check, 0)
		if got != c.want || errors.Is(err, ErrFenced) != (c.want == NoProducer) {
			t.Errorf("%s: got %v and %v, want %v", name, got, err, c.want)
		}
	}
}
