package cluster

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func (s *overlap) chooseBatches() {
	for _, topic := range s.all {
		s.assignments[topic] = s.Cluster.assignment(s.t, topic)
		for p := range s.assignments[topic] {
			for _, b := range s.pickBatches(topic, int32(p), s.lossy, s.second) {
				if s.rng.IntN(3) > 0 && (topic != trimmedTopic || b.offset >= s.known.ranges[topic].start) {
					b.nearGaps = losesWholeBatches(topic)
					b.lastOnAll = s.lastBatchOffset(b.node, topic, int32(p))
					s.candidates[b.node] = append(s.candidates[b.node], b)
				}
			}
		}
	}
	time.Sleep(cachedFor)
}

func (s *overlap) lastBatchOffset(n *Node, topic string, partition int32) int64 {
	all := n.storedBatches(s.t, topic, partition)
	return all[len(all)-1].offset
}

// losesWholeBatches reports whether compaction can leave gaps between the batches of a topic.
func losesWholeBatches(topic string) bool {
	return topic == tableTopic || slices.Contains(CoordinatorTopics, topic)
}

// corrupt corrupts the chosen batches of a node, as far as it still has them.
func (s *overlap) corrupt(n *Node) {
	synctest.Wait()
	n.syncDisk()
	for _, b := range s.candidates[n] {
		if b.locate() {
			corrupt := pick(s.rng, []corruption{flipBit, flipBit, failReads})
			if n == s.second && b.sharesPageWithNewerBatch(s.t) {
				corrupt = flipBit
			}
			corrupt(s.injection, b)
			s.corrupted = append(s.corrupted, b)
		}
	}
	if s.rng.IntN(3) > 0 {
		s.provoke()
	}
}

// sharesPageWithNewerBatch reports whether a failed read could also cost a batch that not all replicas have. Like the
// kernel, a broker gives up a whole page.
func (b *storedBatch) sharesPageWithNewerBatch(t testing.TB) bool {
	content, err := vfs.ReadFile(b.node.FS, b.path)
	must.Succeed(t, err)
	const page = 4096
	pageEnd := (int(b.pos) + len(b.intact) + page - 1) / page * page
	for pos := int(b.pos); pos < pageEnd && pos+record.HeaderSize <= len(content); {
		offset, _, size := batchAt(content[pos:])
		if offset > b.lastOnAll {
			return true
		}
		pos += size
	}
	return false
}

// locate finds a batch again after its log may have changed. It returns false if the batch is gone, or may just have
// been fetched again or moved, and so be in the page cache.
func (b *storedBatch) locate() bool {
	n := b.node
	mayBeRewritten := len(n.Dirs()) > 1 || strings.Count(n.History(), "log directories loaded") > 1
	for _, b.path = range n.SegmentFiles(b.topic, b.partition) {
		content, _ := vfs.ReadFile(n.FS, b.path) // an unreadable file is damaged already
		if b.pos = int64(bytes.Index(content, b.intact)); b.pos >= 0 {
			info, err := n.FS.Stat(b.path)
			return err == nil && (!mayBeRewritten || time.Since(info.ModTime()) >= cachedFor)
		}
	}
	return false
}

// provoke makes the replicas find their corruption.
func (s *overlap) provoke() {
	for _, b := range s.corrupted {
		s.send(b.node, b.replicaFetch())
	}
}

func (b *storedBatch) replicaFetch() kmsg.Request {
	req, in := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	in.Partition, in.FetchOffset, in.PartitionMaxBytes = b.partition, b.offset, 1<<20
	req.Version, req.ReplicaID, req.SessionEpoch = 11, replica.DebuggingReplica, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: b.topic, Partitions: []kmsg.FetchRequestTopicPartition{in}}}
	return req
}

func (b *storedBatch) fetchFromReplica(ctx context.Context, t testing.TB) error {
	resp, err := b.node.Conn.RequestPinned(ctx, b.replicaFetch())
	if err != nil {
		return err
	}
	p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if b.alteredIn(p.RecordBatches) {
		t.Fatalf("the corruption of %v has reached a client", b)
	}
	return ErrorExcept(p.ErrorCode, kerr.OffsetOutOfRange) // other checks show whether the batch may be deleted
}

func (s *overlap) loseSegments() {
	s.stopOrKill(s.lossy)
	for _, topic := range s.all {
		for p := range s.assignments[topic] {
			// The first segment of a tiered log is a documented limit.
			if logs := s.lossy.SegmentFiles(topic, int32(p)); len(logs) > 0 && !strings.HasSuffix(topic, "-tiered") {
				loss := pick(s.rng, fileLosses)
				if loss.name == lostEnd && !s.electionsWait() {
					continue
				}
				s.Cluster.Logf(s.t, "%s-%d loses %s", topic, p, loss.name)
				must.Succeed(s.t, loss.lose(s.lossy, logs))
			}
		}
	}
	s.lossy.syncDisk()
}

// electionsWait reports whether unclean recovery waits for all replicas. If it does not, it trusts a synced log, whose
// lost end looks like a torn write after a crash. "Electing without the last leader" in
// doc/guides/offline-partitions.md describes that limit.
func (s *overlap) electionsWait() bool {
	return s.Cluster.Options.Settings["tidemark.unclean.recovery.timeout.ms"] != ""
}

// otherFiles are patterns in a partition directory, or in a log directory if they begin with a slash.
var otherFiles = []string{"*.index", "*.timeindex", "*.txnindex", "*.snapshot", "leader-epoch-checkpoint",
	"partition.metadata", "tidemark.seals", "tidemark.segments", "tidemark.*", "/log-start-offset-checkpoint",
	"/recovery-point-offset-checkpoint", "/replication-offset-checkpoint", "/cleaner-offset-checkpoint",
	"/.kafka_cleanshutdown", "/tidemark.*"}

// ScrubOften lets the brokers find damage in files that no client reads before a test ends.
func ScrubOften(o *Options) {
	o.Settings["tidemark.scrub.interval.ms"], o.Settings["tidemark.scrub.sealed.interval.ms"] = "20000", "10000"
}

// planOtherFiles loses no segments, because the other files are the only evidence of some such losses.
func (s *overlap) planOtherFiles() []func() {
	s.after = func() { time.Sleep(30 * time.Second) } // for a scrub
	for _, b := range s.candidates[s.lossy] {
		b.mayLoseCheckpoint = true
	}
	return []func(){s.damageOtherFiles}
}

// damageOtherFiles damages four kinds of files on one stopped broker.
func (s *overlap) damageOtherFiles() {
	n := s.lossy
	s.stopOrKill(n)
	for _, i := range s.rng.Perm(len(otherFiles))[:4] {
		pattern, how := otherFiles[i], pick(s.rng, []string{"remove", "halve", "zero", "flip", "flip", "flip"})
		s.Counts["damage to "+pattern]++
		if pattern[0] == '/' {
			s.damageOneOf(n, n.Glob(n.Dir()+pattern), how)
			continue
		}
		for _, topic := range s.all {
			for p := range s.assignments[topic] {
				s.damageOneOf(n, n.PartitionFiles(topic, int32(p), pattern), how)
			}
		}
	}
	n.syncDisk()
}

func (s *overlap) damageOneOf(n *Node, paths []string, how string) {
	if len(paths) == 0 {
		return
	}
	path := pick(s.rng, paths)
	content, err := vfs.ReadFile(n.FS, path)
	if err != nil || len(content) == 0 {
		return
	}
	switch how {
	case "remove":
		err = n.FS.Remove(path)
	case "halve":
		err = halve(n.FS, path)
	case "zero":
		err = vfs.ReplaceFile(n.FS, path, make([]byte, len(content)))
	default:
		at, bit := s.rng.IntN(max(1, len(bytes.TrimRight(content, "\x00")))), s.rng.IntN(8)
		n.FlipBit(s.t, path, int64(at), bit)
		how = fmt.Sprintf("flip bit %d of byte %d", bit, at)
		if strings.HasSuffix(path, "checkpoint") {
			how += fmt.Sprintf(" of %q", content)
		}
	}
	must.Succeed(s.t, err)
	n.damaged = append(n.damaged, path)
	s.Cluster.Logf(s.t, "damage: %s: %s", path, how)
}
