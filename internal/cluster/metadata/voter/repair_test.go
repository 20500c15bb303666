package voter

import (
	"bytes"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

const firstSegment = folder + "/00000000000000000000.log"

func (n *node) repair() error {
	if n.log.PendingRepair() == nil {
		return nil
	}
	var sources []RepairSource
	for _, other := range n.w.nodes {
		if !n.w.talks(n, other) {
			continue
		}
		request := func(q metalog.RepairRequest) (metalog.RepairResponse, error) {
			if p, err := other.log.ServeRepair(q); err == nil && n.w.talks(n, other) {
				return p, nil
			}
			return metalog.RepairResponse{}, ErrNoResponse
		}
		sources = append(sources, RepairSource{other.report(), other.hasVote, request})
	}
	n.answer = nil // it may no longer continue the log
	err := Repair(n.options(n.log), sources, func(d *metalog.Download) error {
		replay, err := n.log.Install(d)
		if err == nil {
			n.replay = replay
		}
		return err
	})
	if err == nil && n.log.PendingRepair() == nil {
		n.w.note(n, "repaired")
	} else if err == nil {
		n.answer = n.fetch()
	}
	return err
}

// corrupt flips a bit or makes a byte unreadable, in a segment or a snapshot. Half of the faults hit the header fields
// that no checksum covers.
func (w *testQuorum) corrupt(n *node) {
	if n.voter == nil || !n.hasVote || n.disk.fullUntil > w.now || !w.mayLose(n) {
		return
	}
	type place struct {
		file      string
		pos, size int
	}
	var batches []place
	files := n.disk.files
	for _, e := range must.Value(files.ReadDir(folder)) {
		name, pos := filepath.Join(folder, e.Name()), 0
		if ext := filepath.Ext(name); strings.HasPrefix(e.Name(), "0") && (ext == ".log" || ext == ".checkpoint") {
			content, _ := vfs.ReadFile(files, name) // an old snapshot may be corrupt already
			_ = metalog.EachBatch(content, func(_ record.Header, batch []byte) error {
				batches, pos = append(batches, place{name, pos, len(batch)}), pos+len(batch)
				return nil
			})
		}
	}
	if len(batches) == 0 {
		return
	}
	b := batches[min(w.rng.IntN(len(batches)*3/2), len(batches)-1)]
	pos := int64(b.pos + w.rng.IntN([]int{17, b.size}[w.rng.IntN(2)]))
	if w.chance(0.2) {
		w.must(files.FailReads(b.file, pos, 1))
	} else {
		w.must(files.FlipBit(b.file, pos, w.rng.IntN(8)))
	}
	n.hasVote = false
	n.log.Scrub(w.t.Context())
	if n.log.ReadError() == nil || w.chance(0.5) {
		w.note(n, "corrupt at startup")
		n.stop(files, w.rng.IntN(electionTicks))
		return
	}
	w.note(n, "corrupt while running")
	n.process = process{log: n.log, reports: map[int32]PeerStatus{}}
	n.act(func() (err error) {
		n.replay, err = n.log.Recover(true, nil)
		return err
	})
}

// Only nodes 0 and 1 have the last batch. If node 0 simply truncated it, node 2 could win an election and erase it.
func TestCorruptLastBatchDecidesNoElection(t *testing.T) {
	for _, field := range []int64{7, 10, 15, 16, 26, 70} {
		w := quietQuorum(t, 3, 3)
		a, b, c := w.nodes[0], w.nodes[1], w.nodes[2]
		c.stop(c.disk.files, 0)
		pos := must.Value(a.disk.files.Stat(firstSegment)).Size()
		a.propose(3)
		w.flush()
		b.stop(b.disk.files, recoveryTicks)
		check(t, a.disk.files.FlipBit(firstSegment, pos+field, 1))
		a.hasVote = false
		for range 2 { // the repair must survive a power loss
			a.stop(a.disk.files.CrashClone(w.rng, 0), 0)
			for range 10 * electionTicks {
				w.tick()
			}
		}
		if w.latestEpoch != 1 || a.hasVote {
			t.Fatalf("byte %d: epoch %d has had a leader; %s", field, w.latestEpoch, a)
		}
		w.heal()
		w.settle()
	}
}

// All voters write a batch at the same position, so one power loss can tear it in the same way on several. If only its
// first bytes are lost, they must assume corruption, and the quorum must still recover unattended.
func TestPowerLossThatLooksLikeCorruption(t *testing.T) {
	for name, torn := range map[string][]int{"leader": {0}, "both followers": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			w := quietQuorum(t, 3, 3)
			leader := w.nodes[0]
			pos := must.Value(leader.disk.files.Stat(firstSegment)).Size()
			leader.propose(2)
			w.flying = nil
			content := must.Value(vfs.ReadFile(leader.disk.files, firstSegment))
			clear(content[pos : pos+15])
			for _, n := range w.nodes {
				n.stop(n.disk.files, 0)
			}
			for _, id := range torn {
				check(t, vfs.WriteFileAtomic(w.nodes[id].disk.files, firstSegment, content))
				w.nodes[id].hasVote = false
			}
			w.settle()
			if got := w.events["repaired"]; got != len(torn) {
				t.Errorf("%d voters have repaired their logs, want %d", got, len(torn))
			}
		})
	}
}

func TestZeroedEndIsTornOnlyIfUncommitted(t *testing.T) {
	w := newTestQuorum(t, 1, 1, 1)
	for committed, torn := range map[int64]bool{2: true, 4: false} {
		files, first, last := emptyFiles(), dataBatch(w, 0, 1, 2), dataBatch(w, 2, 1, 2)
		o := logOf(t, files, []int32{0, 1, 2}, first, last)
		start(t, o, 1)
		check(t, o.Log.WriteCommitHint(committed))
		check(t, vfs.WriteFileAtomic(files, firstSegment, append(first, make([]byte, len(last))...)))
		o.Log = w.nodes[0].newLog(files)
		_, err := Recover(o, false)
		check(t, err)
		if _, vote, _ := o.Log.ReadState(); vote != torn || (o.Log.PendingRepair() == nil) != torn {
			t.Errorf("committed up to %d: vote %t, repair %+v", committed, vote, o.Log.PendingRepair())
		}
	}
}

// A batch ends with a zero byte, so a last sector that holds only this byte looks like one that was never written.
func TestUnreadableEndIsNotTorn(t *testing.T) {
	w := newTestQuorum(t, 1, 1, 1)
	var batches []record.Batch
	for size := 0; size%batchlog.SectorBytes != 1; {
		b := dataBatch(w, int64(len(batches)), 1, 1)
		batches = append(batches, b)
		size += len(b)
	}
	files := emptyFiles()
	o := logOf(t, files, []int32{0, 1, 2}, batches...)
	start(t, o, 1)
	size := must.Value(files.Stat(firstSegment)).Size()
	check(t, files.FailReads(firstSegment, size-2, 1))

	o.Log = w.nodes[0].newLog(files)
	_, err := Recover(o, false)
	check(t, err)
	check(t, Repair(o, nil, nil))
	if _, vote, _ := o.Log.ReadState(); vote {
		t.Errorf("the controller votes with %d of its %d records", o.Log.EndOffset(), len(batches))
	}
}

// No checksum covers the base offset, so a batch looks intact if a bad sector ends within that field.
func TestBadSectorThatEndsInBaseOffset(t *testing.T) {
	const sector = batchlog.SectorBytes
	w := newTestQuorum(t, 1, 1, 1)
	var batches []record.Batch
	var last, size int // the position of the last batch, and the size of the log
	for last < sector || last%sector != sector-8 {
		b := dataBatch(w, int64(len(batches)), 1, 1)
		batches = append(batches, b)
		last = size
		size += len(b)
	}
	bad := last / sector * sector
	for _, filler := range []byte{0, 0x55, 0xff} {
		for following := range 3 {
			written := slices.Clone(batches)
			for range following {
				written = append(written, dataBatch(w, int64(len(written)), 1, 1))
			}
			files := emptyFiles()
			o := logOf(t, files, []int32{0, 1, 2}, written...)
			start(t, o, 1)
			content := slices.Concat(written...)
			copy(content[bad:], bytes.Repeat([]byte{filler}, sector))
			check(t, vfs.WriteFileAtomic(files, firstSegment, content))

			o.Log = w.nodes[0].newLog(files)
			_, err := Recover(o, false)
			check(t, err)
			check(t, Repair(o, nil, nil))
			if _, vote, _ := o.Log.ReadState(); vote {
				t.Errorf("filler %#x: the controller votes with %d of its %d records", filler, o.Log.EndOffset(), len(written))
				continue
			}

			peer := logOf(t, emptyFiles(), []int32{0, 1, 2}, written...).Log
			check(t, Repair(o, []RepairSource{{PeerStatus{ID: 1}, true, peer.ServeRepair}}, nil))
			if _, vote, _ := o.Log.ReadState(); !vote || o.Log.End() != peer.End() {
				t.Errorf("filler %#x: after copying up to %v, vote %t and repair %+v", filler, o.Log.End(), vote,
					o.Log.PendingRepair())
			}
		}
	}
}
