package backuprun

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/tidemarktest"
)

func TestLargePassesExtendTheTimeoutUntilTheyStopShrinking(t *testing.T) {
	var b backlog
	var counted []int64
	for _, mib := range []int64{0, 20, 1, 9000, 800, 700, 900, 300, 200, 2} {
		if b.isProgress(mib << 20) {
			counted = append(counted, mib)
		}
	}
	if !slices.Equal(counted, []int64{20, 9000, 800, 300}) {
		t.Errorf("got %v", counted)
	}
}

// edit changes the responses to one API, until its result is called.
func edit[R kmsg.Response](f *fixture, key kmsg.Key, change func(R)) (stop func()) {
	return f.Inject(key, tidemarktest.Fault{After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			change(r.Response.(R))
			return r.Response
		}}).Remove
}

func TestShortLogOfADeposedLeaderDoesNotRetireTheCopy(t *testing.T) {
	f := newFixture(t, nil)
	f.write("a", large, "last")
	f.backUp()
	stops := make(chan func(), 2)
	stops <- edit(f, kmsg.ListOffsets, func(r *kmsg.ListOffsetsResponse) {
		for _, topic := range r.Topics {
			topic.Partitions[0].Offset = 0
		}
	})
	f.before(afterOpen, 1, func() {
		stops <- edit(f, kmsg.Metadata, func(r *kmsg.MetadataResponse) {
			for _, topic := range r.Topics {
				topic.Partitions[0].LeaderEpoch++
			}
		})
	})
	if err := f.onePass(); !errors.Is(err, errLeaderChanged) {
		t.Fatal(err)
	}
	(<-stops)()
	(<-stops)()
	if r := f.backUp(); r.FetchedBytes > 100 {
		t.Errorf("got %+v", r)
	}
}

func TestCompactedLogThatWasEmptyIsReadOnce(t *testing.T) {
	f := newFixture(t, map[string]string{"log.cleanup.policy": "compact"})
	f.backUp()
	f.write("a", slices.Repeat([]string{large}, 30)...)
	edit(f, kmsg.Fetch, func(r *kmsg.FetchResponse) {
		for _, topic := range r.Topics {
			p := &topic.Partitions[0]
			if h, _, rest, err := record.NextEntry(p.RecordBatches); err == nil && h.BaseOffset == 0 {
				p.RecordBatches = rest
			}
		}
	})
	r := f.backUp()
	if size := topicOf(r, "a").Partitions[0].Bytes; r.Passes != 2 || r.FetchedBytes > size*3/2 {
		t.Errorf("got %+v for %d bytes", r, size)
	}
}
