package voter

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	pb "go.etcd.io/raft/v3/raftpb"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

const (
	logDir    = "/data"
	folder    = logDir + "/" + layout.MetadataDir
	stateFile = folder + "/" + layout.QuorumStateFile
)

// faultProfile holds the chances of one run. Each run leaves some faults out, so that the others meet more often.
type faultProfile struct {
	losses, doubles, delays                         float64 // for each message
	proposals, changes, confirmations, largeBatches float64
	lastRoom                                        float64 // of a write that a full disk still takes
	copyFirst                                       float64 // that a node with a vote copies after a start
	lateSnapshots, oldCopies                        float64
	forgetfulness                                   float64 // of a restart right after a vote

	faults float64 // for each tick
	kinds  []func(*testQuorum, *node)
}

func drawClimate(rng *rand.Rand) faultProfile {
	one := func(of ...float64) float64 { return of[rng.IntN(len(of))] }
	c := faultProfile{losses: one(0, 0.02, 0.15), doubles: one(0, 0.1), delays: one(0, 0.03, 0.3),
		proposals: one(0.2, 0.8), changes: one(0.1, 0.5), confirmations: one(0.03, 0.2),
		largeBatches: one(0, 0, 0, 0, 0, 0, 0, 0.02), lateSnapshots: one(0, 0.8), oldCopies: one(0, 0.03),
		forgetfulness: one(0, 0, 0.3), lastRoom: one(0, 0.9), copyFirst: one(0, 0.5), faults: one(0.1, 0.25, 0.5)}
	for _, kind := range faultKinds {
		c.kinds = append(c.kinds, slices.Repeat([]func(*testQuorum, *node){kind}, rng.IntN(3))...)
	}
	return c
}

var faultKinds = []func(*testQuorum, *node){
	(*testQuorum).isolate, (*testQuorum).cutOneWay, (*testQuorum).reconnect, (*testQuorum).reconnect,
	(*testQuorum).freeze, (*testQuorum).lightFuse,
	(*testQuorum).cutPower, (*testQuorum).cutAllPower, (*testQuorum).fillDisk,
	(*testQuorum).wipe, (*testQuorum).damage, (*testQuorum).takeBackup, (*testQuorum).corrupt,
	(*testQuorum).handOver, (*testQuorum).rush, (*testQuorum).meetJava,
}

// disturb causes a fault, with some chance. Leaders get more than their share.
func (w *testQuorum) disturb(chance float64) {
	if !w.chance(chance) || len(w.faultProfile.kinds) == 0 {
		return
	}
	n := w.anyNode()
	if i := slices.IndexFunc(w.nodes, (*node).leads); i >= 0 && w.chance(0.3) {
		n = w.nodes[i]
	}
	w.faultProfile.kinds[w.rng.IntN(len(w.faultProfile.kinds))](w, n)
}

func (w *testQuorum) isolate(n *node) {
	clear(w.cut)
	side := []*node{n, w.anyNode()}[:1+w.rng.IntN(2)]
	for _, a := range side {
		for _, b := range w.nodes {
			if !slices.Contains(side, b) {
				w.cut[[2]int32{a.id, b.id}], w.cut[[2]int32{b.id, a.id}] = true, true
			}
		}
		w.note(a, "isolated")
	}
}

func (w *testQuorum) cutOneWay(n *node) {
	deaf := w.chance(0.5)
	for _, other := range w.nodes {
		link := [2]int32{n.id, other.id}
		if deaf {
			link = [2]int32{other.id, n.id}
		}
		w.cut[link] = w.chance(0.7)
	}
	w.note(n, "one-way cut")
}

func (w *testQuorum) reconnect(*node) { clear(w.cut) }

func (w *testQuorum) freeze(n *node) {
	n.frozenUntil = w.now + w.rng.IntN(5*electionTicks)
	w.note(n, "frozen")
}

func (w *testQuorum) handOver(n *node) {
	if n.awake() && n.leads() {
		w.note(n, "hand-over")
		n.act(func() error { n.voter.TransferLeadership(w.anyNode().id); return nil })
	}
}

// rush makes the followers give up their leader at the same moment, as if it had refused a connection.
func (w *testQuorum) rush(*node) {
	for _, n := range w.nodes {
		if n.awake() && n.voter != nil {
			n.act(func() error { n.voter.ForgetLeader(); n.voter.Campaign(); return nil })
		}
	}
}

// meetJava does what a Java voter can cause: a later epoch, or a time of copying.
func (w *testQuorum) meetJava(n *node) {
	switch {
	case !n.awake() || n.voter == nil || w.end() == 0:
	case w.chance(0.5):
		n.act(func() error { n.voter.SawEpoch(n.voter.Status().Epoch + 1); return nil })
	default:
		n.voter, n.copiesUntil = nil, w.now+w.rng.IntN(5*electionTicks)
	}
}

// disk is the file system of one process.
type disk struct {
	vfs.FS
	owner *node
	files *vfs.Mem

	fullUntil int
	fuse      int      // the process ends before this many further syncs and renames; 0: never
	remains   *vfs.Mem // the files after that end
}

func emptyFiles() *vfs.Mem {
	files := vfs.NewMem()
	_ = files.MkdirAll(logDir, 0o755) // cannot fail in an empty Mem
	files.SyncAll()
	return files
}

func newDisk(owner *node, files *vfs.Mem) *disk {
	d := &disk{owner: owner, files: files}
	d.FS = faultfs.Wrap(files, d)
	return d
}

func (d *disk) Inject(op faultfs.Op, _ string) error {
	if d.fuse > 0 && (op == faultfs.Sync || op == faultfs.SyncDir || op == faultfs.Rename || op == faultfs.Remove) {
		if d.fuse--; d.fuse == 0 {
			d.blow()
		}
	}
	switch {
	case d.remains != nil:
		return faultfs.ErrInjected
	case d.fullUntil > d.owner.w.now && op == faultfs.WriteAt && !d.owner.w.chance(d.owner.w.faultProfile.lastRoom):
		return syscall.ENOSPC
	}
	return nil
}

// blow ends the process: by a kill, which leaves what is not synced in the page cache, or by a power loss.
//
// A crash can look like corruption if the node is catching up or truncating, or if only a few bytes of a batch are
// lost. That counts as a loss of its files, and must wait its turn. While the log is in memory, the files stay as they
// were when the disk filled up, which may have been during a truncation.
func (d *disk) blow() {
	n, w, files := d.owner, d.owner.w, d.files
	if w.chance(0.7) {
		files = d.files.CrashClone(w.rng, []float64{0, 0, 0.5, 0.9}[w.rng.IntN(4)])
	}
	behind := n.log == nil || n.log.InMemory() || n.checked < w.end() || n.logEpoch < w.latestEpoch
	if n.hasVote && (behind && n.losesVoteOn(files) || d.losesOnlyEdge(files)) {
		if !w.mayLose(n) {
			return
		}
		w.note(n, "torn")
		n.hasVote = false
	}
	d.remains = files
}

// losesOnlyEdge reports whether a crash has lost nothing but the first or last few bytes of a segment's last batch,
// which lay in another sector than the rest. Flipped bits in an acknowledged batch could leave the same file.
func (d *disk) losesOnlyEdge(remains *vfs.Mem) bool {
	const edge = 31
	entries, _ := remains.ReadDir(folder)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		name := filepath.Join(folder, e.Name())
		if filepath.Ext(name) != ".log" {
			return false
		}
		written, _ := vfs.ReadFile(d.files, name)
		left, _ := vfs.ReadFile(remains, name)
		if len(left) != len(written) || bytes.Equal(left, written) {
			return false
		}
		var last []byte
		_ = metalog.EachBatch(written, func(_ record.Header, batch []byte) error { last = batch; return nil })
		from, to := len(written)-len(last)+edge, len(written)-edge
		return from < to && bytes.HasPrefix(left, written[:from-edge]) && bytes.Equal(left[from:to], written[from:to])
	})
}

func (n *node) losesVoteOn(files *vfs.Mem) bool {
	log := n.newLog(vfs.Overlay(files))
	if segments, _ := log.HasSegments(); !segments || log.CheckCorruption() != nil {
		return true
	}
	if n.voter != nil {
		return false // only copying removes segments in another order than their own
	}
	_, err := log.Load()
	return err != nil
}

func (w *testQuorum) lightFuse(n *node) { n.disk.fuse = 1 + w.rng.IntN(1<<w.rng.IntN(5)) }

func (w *testQuorum) cutPower(n *node) {
	if n.log == nil {
		return
	}
	n.disk.blow()
	if n.disk.remains != nil {
		w.crash(n)
	}
}

func (w *testQuorum) cutAllPower(*node) {
	for _, n := range w.nodes {
		w.cutPower(n)
	}
}

// crash stops a node whose fuse has blown.
func (w *testQuorum) crash(n *node) {
	if n.disk.remains == n.disk.files {
		w.note(n, "kill")
	} else {
		w.note(n, "power cut")
	}
	n.stop(n.disk.remains, w.rng.IntN(1<<w.rng.IntN(5)))
}

// bounce restarts a node so quickly that the election in which it has just taken part is still going on.
func (w *testQuorum) bounce(n *node) {
	w.note(n, "bounce")
	if w.chance(0.2) && w.mayLose(n) {
		n.hasVote = false
		n.stop(emptyFiles(), 0)
	} else {
		n.stop(n.disk.files.CrashClone(w.rng, 0), 0)
	}
	n.turn()
}

func (w *testQuorum) fillDisk(n *node) {
	until := w.now + w.rng.IntN(6*electionTicks)
	all := w.chance(0.3)
	for _, other := range w.nodes {
		if all || other == n {
			other.disk.fullUntil = until
		}
	}
}

// withoutVote counts the voters that have lost their vote, or never had it.
func (w *testQuorum) withoutVote() (count int) {
	for _, id := range w.voters {
		if !w.nodes[id].hasVote {
			count++
		}
	}
	return count
}

// mayLose reports whether the quorum is meant to survive the loss of a node's files. A majority must keep its votes,
// also of the voters with which a node would start.
func (w *testQuorum) mayLose(n *node) bool {
	if w.end() == 0 {
		return false // a new cluster needs all its voters once
	}
	if w.reckless {
		return len(w.voters) >= 3 &&
			!slices.ContainsFunc(w.nodes, func(other *node) bool { return !other.hasVote && other != n })
	}
	if w.growing {
		for _, other := range w.nodes {
			if other.log == nil || other.log.LatestSnapshot().EndOffset < w.changed ||
				!slices.Equal(listedVoters(other.options(other.log)), w.voters) && other.hasVote {
				return false
			}
		}
	}
	return !n.hasVote || !slices.Contains(w.voters, n.id) || w.withoutVote() < (len(w.voters)-1)/2
}

func (w *testQuorum) wipe(n *node) {
	if w.mayLose(n) {
		w.note(n, "wiped")
		n.hasVote = false
		n.stop(emptyFiles(), w.rng.IntN(electionTicks))
	}
}

// damage harms the directory of a stopped node, in one of the ways that a start can see.
func (w *testQuorum) damage(n *node) {
	if !n.hasVote || !w.mayLose(n) {
		return
	}
	files := n.disk.files.CrashClone(w.rng, 0)
	entries, err := files.ReadDir(folder)
	w.must(err)
	var segments []string
	for _, e := range entries {
		if _, suffix, _ := layout.ParseFile(e.Name()); suffix == layout.Log {
			segments = append(segments, filepath.Join(folder, e.Name()))
		}
	}
	switch kind := w.rng.IntN(5); {
	case kind == 0:
		w.must(vfs.WriteFileAtomic(files, stateFile, []byte(`{"leaderEp`)))
	case kind == 1:
		for _, name := range segments {
			w.must(files.Remove(name))
		}
	case len(segments) == 0 || !w.flipInside(files, segments[w.rng.IntN(len(segments))]):
		return
	}
	files.SyncAll()
	w.note(n, "damaged")
	n.hasVote = false
	n.stop(files, w.rng.IntN(electionTicks))
}

// flipInside flips a bit under the checksum of a segment's first batch, if another batch follows.
func (w *testQuorum) flipInside(files *vfs.Mem, name string) bool {
	content, err := vfs.ReadFile(files, name)
	w.must(err)
	_, first, rest, err := record.NextEntry(content)
	if _, next := metalog.CompleteBatches(rest); err != nil || next < 0 {
		return false
	}
	const checksumAt = 17
	at := checksumAt + w.rng.IntN(len(first)-checksumAt)
	file, err := files.OpenFile(name, os.O_WRONLY, 0)
	w.must(err)
	_, err = file.WriteAt([]byte{first[at] ^ 1<<w.rng.IntN(8)}, int64(at))
	w.must(err)
	w.must(file.Close())
	return true
}

type backup struct {
	files  *vfs.Mem
	report PeerStatus
}

func (w *testQuorum) takeBackup(n *node) {
	if n.voter != nil && n.log.EndOffset() > 0 {
		n.backup = &backup{n.disk.files.CrashClone(w.rng, 1), n.report()}
	}
}

// restoreOldCopy may start a node on its backup, if the message that it is about to get can show that. An old copy that
// meets no such leader cannot be recognized.
func (w *testQuorum) restoreOldCopy(n *node, message []byte) bool {
	if n.backup == nil || n.disk.fullUntil > w.now || !w.chance(w.faultProfile.oldCopies) {
		return false
	}
	m, old := decode(w.t, message), n.backup.report
	later := int32(m.GetTerm()) > old.Epoch || int32(m.GetTerm()) == old.Epoch && int64(m.GetCommit()) > old.EndOffset
	if m.GetType() != pb.MsgHeartbeat || m.GetCommit() == 0 || !later || !w.mayLose(n) {
		return false
	}
	w.note(n, "old copy")
	n.stop(n.backup.files, 0)
	n.backup, n.hasVote = nil, false
	w.must(n.boot())
	w.must(n.vote())
	if err := n.voter.Receive(message); err != ErrNoVote {
		w.fail("node %d runs on an old copy: %v", n.id, err)
	}
	n.voter = nil
	return true
}
