package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// cachedFor is how long new batches count as being in the page cache, where a faulty disk cannot change them. Brokers
// serve such batches without verifying them again.
const cachedFor = 5 * time.Second

// storedBatch is a batch on the disk of one replica.
type storedBatch struct {
	node      *Node
	topic     string
	partition int32
	offset    int64
	path      string
	pos       int64
	intact    []byte
	altered   []byte // nil unless a bit was flipped
	nearGaps  bool   // compaction may have removed the batches beside it

	lastOnAll         int64      // the last batch of the partition that all replicas had when this one was chosen
	mayLoseCheckpoint bool       // another fault may destroy the replica's leader epoch checkpoint
	plausibleEpochs   epochRange // the leader epochs that the other batches cannot prove wrong
}

func (b *storedBatch) String() string {
	return fmt.Sprintf("the batch with offset %d at byte %d of %s on %v", b.offset, b.pos, b.path, b.node)
}

// A corruption makes a batch corrupt or unreadable.
type corruption func(*injection, *storedBatch)

// flipBit prefers the start of the header, because the checksum does not cover it.
func flipBit(s *injection, b *storedBatch) {
	const uncheckedBytes = 17 // offset, length, leader epoch and magic
	at, bit := s.rng.IntN(pick(s.rng, []int{uncheckedBytes, len(b.intact), len(b.intact)})), s.rng.IntN(8)
	const lastOffsetByte = 7
	if at == lastOffsetByte && b.nearGaps { // nothing shows that an offset has moved within a gap
		at--
	}
	if b.hasUndetectableEpochWith(at, bit) {
		at = uncheckedBytes
	}
	b.altered = slices.Clone(b.intact)
	b.altered[at] ^= 1 << bit
	b.node.FlipBit(s.t, b.path, b.pos+int64(at), bit)
	s.Cluster.Logf(s.t, "flipped bit %d of byte %d in %v", bit, at, b)
	s.Counts["batches with a flipped bit"]++
}

func failReads(s *injection, b *storedBatch) {
	at := s.rng.IntN(len(b.intact))
	b.node.FailReads(s.t, b.path, b.pos+int64(at), int64(len(b.intact)-at))
	s.Cluster.Logf(s.t, "reads fail from byte %d of %v", at, b)
	s.Counts["unreadable batches"]++
}

// corruptReplicas corrupts one batch in about half of the replicas of some brokers, and never the same batch twice.
func (s *injection) corruptReplicas(corrupt corruption, brokers ...*Node) {
	s.corruptChosen(corrupt, brokers, func(topic string, partition int32) []*storedBatch {
		return s.pickBatches(topic, partition, brokers...)
	})
}

// corruptTwoCopies corrupts the same batches on two brokers, so that only the third replica can supply them.
func (s *injection) corruptTwoCopies() {
	second := s.node.next()
	either := func(s *injection, b *storedBatch) { pick(s.rng, []corruption{flipBit, failReads})(s, b) }
	s.corruptChosen(either, []*Node{s.node, second}, func(topic string, partition int32) []*storedBatch {
		picked := s.pickBatches(topic, partition, s.node)
		for _, b := range second.storedBatches(s.t, topic, partition) {
			if len(picked) == 1 && b.offset == picked[0].offset {
				picked = append(picked, b)
			}
		}
		return picked
	})
}

// corruptChosen corrupts the chosen batches of about half of the partitions. Later, each broker has to serve its
// batches as the leader, and to have repaired them.
func (s *injection) corruptChosen(corrupt corruption, brokers []*Node, choose func(string, int32) []*storedBatch) {
	c, t := s.Cluster, s.t
	s.awaitReplicas()
	var batches []*storedBatch
	for _, topic := range s.topics() {
		for _, p := range c.Partitions(t, topic) {
			if s.rng.IntN(2) == 0 {
				batches = append(batches, choose(topic, p.Partition)...)
			}
		}
	}
	c.compactsUnevenly = true // a replica rolls its active segment if that is corrupt
	batches = s.corruptOnDisk(corrupt, batches)
	pick(s.rng, []func(testing.TB){s.node.Stop, s.node.Kill, func(testing.TB) {}, func(testing.TB) {}})(t)
	s.after = func() {
		for _, n := range brokers {
			for _, b := range batches {
				if b.node == n {
					c.MakeLeader(t, b.topic, n)
					b.awaitRepair(t, b.fetch)
				}
			}
		}
		s.awaitReplicas()
	}
}

// corruptMetadata corrupts a committed batch of the target's metadata log. In the end the target restarts, and so has
// to read it.
func (s *injection) corruptMetadata(corrupt corruption) {
	c, t := s.Cluster, s.t
	batches := s.pickBatches(kafka.MetadataTopic, 0, s.node)
	c.AwaitVoters(t)
	batches = s.corruptOnDisk(corrupt, batches)
	s.end = func() { pick(s.rng, []func(testing.TB){s.node.Stop, s.node.Kill})(t) }
	s.after = func() {
		for _, b := range batches {
			b.awaitRepair(t, func(context.Context, testing.TB) error { return nil })
		}
		c.AwaitVoters(t)
	}
}

// pickBatches returns a different batch of a partition for each of the nodes that have one.
func (s *injection) pickBatches(topic string, partition int32, nodes ...*Node) (picked []*storedBatch) {
	synctest.Wait() // no file changes until this goroutine blocks
	for _, n := range nodes {
		all := slices.DeleteFunc(n.storedBatches(s.t, topic, partition), func(b *storedBatch) bool {
			return slices.ContainsFunc(picked, func(other *storedBatch) bool { return other.offset == b.offset })
		})
		if len(all) > 0 {
			picked = append(picked, pick(s.rng, all))
		}
	}
	return picked
}

func (n *Node) storedBatches(t testing.TB, topic string, partition int32) (all []*storedBatch) {
	for _, path := range n.SegmentFiles(topic, partition) {
		content, err := vfs.ReadFile(n.FS, path)
		must.Succeed(t, err)
		for pos := 0; pos < len(content); {
			offset, _, size := batchAt(content[pos:])
			all = append(all, &storedBatch{node: n, topic: topic, partition: partition, offset: offset, path: path,
				pos: int64(pos), intact: content[pos : pos+size]})
			pos += size
		}
	}
	for i, b := range all {
		b.plausibleEpochs = plausibleEpochs(all, i)
	}
	return all
}

// corruptOnDisk waits until the batches are replicated and no longer cached. It corrupts and returns those that
// compaction and retention have left.
func (s *injection) corruptOnDisk(corrupt corruption, batches []*storedBatch) (corrupted []*storedBatch) {
	time.Sleep(cachedFor)
	s.startRequests()
	synctest.Wait()
	for _, b := range batches {
		content, err := vfs.ReadFile(b.node.FS, b.path)
		if !errors.Is(err, fs.ErrNotExist) {
			must.Succeed(s.t, err)
		}
		if b.pos = int64(bytes.Index(content, b.intact)); b.pos >= 0 {
			b.node.syncDisk()
			corrupt(s, b)
			corrupted = append(corrupted, b)
		}
	}
	return corrupted
}

func (b *storedBatch) alteredIn(content []byte) bool {
	return b.altered != nil && bytes.Contains(content, b.altered)
}

// fetch requests the batch from its broker, which may respond with intact records or with a retriable error.
func (b *storedBatch) fetch(ctx context.Context, t testing.TB) error {
	result, err := b.node.Reader(b.topic, b.partition).Fetch(ctx, b.offset)
	if b.alteredIn(result.batches) || IsFinal(err) {
		t.Fatalf("the corruption of %v has reached a client (error: %v)", b, err)
	}
	if err != nil { // the broker may have stepped aside
		b.node.Cluster.ElectPreferred(t, b.topic)
	}
	return err
}

// awaitRepair waits until read succeeds and the replica's files are free of the corruption. The final check of the
// workload shows that the repair has lost nothing.
func (b *storedBatch) awaitRepair(t testing.TB, read func(context.Context, testing.TB) error) {
	Retry(t, "the repair of "+b.String(), func(ctx context.Context) error {
		if err := read(ctx, t); err != nil {
			return err
		}
		l, err := b.node.StoredLog(b.topic, b.partition)
		if b.alteredIn(l.bytes) {
			return errors.New("the bit is still flipped")
		}
		return err
	})
}
