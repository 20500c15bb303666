package commitlog

import (
	"bytes"
	"errors"
	"testing"

	"tidemark/record"
	"tidemark/test/harness/must"
)

// fetched is a batch of one record as a leader has stored it.
func fetched(offset, ts int64, epoch int32) []byte {
	b := record.Batch(newBatch(record.None, -1, 0, []row{{ts: ts, value: "v"}}))
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(epoch)
	return b
}

// TestFollowerTakesWholeBatches gives a follower what fetches end with: a batch that was truncated anywhere.
func TestFollowerTakesWholeBatches(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	next := fetched(1, t0, 2)
	for _, cut := range []int{1, 11, 12, 16, 17, record.HeaderSize, len(next) - 1} {
		end := w.log.EndOffset()
		info, err := w.log.AppendAsFollower(append(fetched(end, t0, 2), next[:cut]...))
		if err != nil || info.LastOffset != end || info.SizeBytes != len(next) || info.LeaderEpoch != 2 {
			t.Errorf("a second batch of %d bytes: %+v, %v", cut, info, err)
		}
		if info, err := w.log.AppendAsFollower(next[:cut]); err != nil || info.LastOffset != -1 {
			t.Errorf("nothing but %d bytes of a batch: %+v, %v", cut, info, err)
		}
	}
	tooSmall := bytes.Clone(next)
	tooSmall[11] = 3
	tooSmall[10], tooSmall[9], tooSmall[8] = 0, 0, 0
	_, err := w.log.AppendAsFollower(append(fetched(w.log.EndOffset(), t0, 2), tooSmall...))
	if !errors.Is(err, ErrCorruptMessage) {
		t.Errorf("a batch of an impossible size: %v", err)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestFollowerLeavesOutLaterEpochs fetches from a leader that lost its leadership while it responded.
func TestFollowerLeavesOutLaterEpochs(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	var answer []byte
	for i, epoch := range []int32{3, 3, 4, 3} {
		answer = append(answer, fetched(int64(i), t0, epoch)...)
	}
	info, err := w.log.appendFetched(answer, 3)
	if err != nil || info.LastOffset != 1 || w.log.EndOffset() != 2 {
		t.Errorf("fetched in epoch 3: %+v, %v", info, err)
	}
	if epoch, _ := w.log.LatestEpoch(); epoch != 3 {
		t.Errorf("the log knows of epoch %d", epoch)
	}
	if info, err := w.log.appendFetched(fetched(2, t0, 4), 3); err != nil || info.LastOffset != -1 {
		t.Errorf("nothing but a later epoch: %+v, %v", info, err)
	}
	if info, err := w.log.appendFetched(fetched(2, t0, -1), 3); err != nil || info.LastOffset != 2 {
		t.Errorf("no epoch: %+v, %v", info, err)
	}
	must.Succeed(t, w.log.Abandon())
}

// TestAgeCountsFromTheFirstBatch rolls by the age of a segment whose first append had several batches: the first one
// counts, as it does after a restart.
func TestAgeCountsFromTheFirstBatch(t *testing.T) {
	cfg := smallConfig()
	cfg.SegmentMs = 100
	for _, restart := range []bool{false, true} {
		w := newTestLog(t, cfg)
		must.Succeed(t, w.open())
		_, err := w.log.AppendAsFollower(append(fetched(0, t0, 0), fetched(1, t0+90, 0)...))
		must.Succeed(t, err)
		if restart {
			must.Succeed(t, w.close())
			must.Succeed(t, w.open())
		}
		_, err = w.log.AppendAsFollower(fetched(2, t0+100, 0))
		must.Succeed(t, err)
		if base := w.log.ActiveBaseOffset(); base != 0 {
			t.Errorf("restart %v: rolled at %d, after 100 ms", restart, base)
		}
		_, err = w.log.AppendAsFollower(fetched(3, t0+101, 0))
		must.Succeed(t, err)
		if base := w.log.ActiveBaseOffset(); base != 3 {
			t.Errorf("restart %v: after 101 ms the segment is %d", restart, base)
		}
		must.Succeed(t, w.log.Abandon())
	}
}
