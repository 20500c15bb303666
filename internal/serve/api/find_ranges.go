package api

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/errgroup"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/security/quota"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

// FindRanges (Tidemark only) returns the offset ranges that may match a search.

// The time of a search counts against request_percentage. For remote segments it does not, and the bytes also count
// against remote.log.manager.fetch.max.bytes.per.second.

var findRangesHandler = decoding(protocol.KeyFindRanges, 0, 0, (*API).findRanges)

// A request searches its partitions in steps, whose work package commitlog limits. It begins no further step once it
// has reached one of these totals.
const (
	searchSegments   = 4096
	searchRanges     = 16384
	searchIndexBytes = 8 << 20
	// These two also end a step that scans. The time limit is for slow disks.
	searchScanWork = 32 << 20
	searchScanTime = time.Second
)

const (
	rangesPerStep = 4096
	// These limit the steps of one partition, so that the client sees progress.
	localScanSteps, remoteSteps = 64, 16
	// remoteScanWork limits a step that occupies one of the broker's remote readers.
	remoteScanWork = 4 << 20
)

// rangeSearch is the state of one FindRanges request.
type rangeSearch struct {
	partitions []partitionSearch
	burst      int64 // the bytes that the client's quota admits at once
	expired    func() bool

	segments, ranges, indexBytes, scannedBytes, scanWork atomic.Int64 // totals of all steps
}

type partitionSearch struct {
	partition *replica.Partition
	query     replica.RangeQuery // From advances with each step
	result    protocol.FindRangesResult
	remote    bool // the search needs object storage
	err       error
}

func (a *API) findRanges(c *call, request *protocol.FindRangesRequest) {
	deadline := a.Clock().Add(searchScanTime)
	s := &rangeSearch{partitions: make([]partitionSearch, len(request.Partitions)),
		burst: max(int64(c.burst()), 1), expired: func() bool { return a.Clock().After(deadline) }}
	q := commitlog.CandidateQuery{MaxRanges: rangesPerStep}
	q.Earliest, q.Latest, q.SkipMarkers = request.Earliest, request.Latest, request.SkipMarkers
	for _, key := range request.Keys {
		q.Keys = append(q.Keys, bytes.Clone(key)) // a remote search outlives the request body
	}
	remote := false
	for i, in := range request.Partitions {
		p := &s.partitions[i]
		q.From, q.To = in.FromOffset, in.ToOffset
		p.query = replica.RangeQuery{CandidateQuery: q, LeaderEpoch: in.CurrentLeaderEpoch}
		if request.Scan && len(q.Keys) > 0 {
			p.query.MaxSegments = 1
			p.query.Scan = &logsearch.KeyScan{Memory: a.Memory, Reserve: c.request.Reserve, Expired: s.expired}
		}
		if p.partition, p.err = a.searchedPartition(c, in); p.err == nil {
			s.searchLocal(p)
		}
		if p.err == nil && in.FromOffset == in.ToOffset {
			p.result.CleanedTo = a.cleanedTo(p.partition)
		}
		remote = remote || p.remote
	}
	if !remote {
		a.replyRanges(c, s)
		return
	}
	settings := a.Replicas.TierSettings()
	if request.TimeoutMs > 0 {
		settings.LookupTimeout = min(settings.LookupTimeout, time.Duration(request.TimeoutMs)*time.Millisecond)
	}
	c.request.ReleaseBody()
	c.beginWait(a.Clock())
	go func() {
		s.searchAllRemote(c.ctx, settings)
		c.endWait(a.Clock())
		a.replyRanges(c, s)
	}()
}

// searchedPartition authorizes and finds a partition. It looks the topic up by name, because the error for an unknown
// id would show which topics exist.
func (a *API) searchedPartition(c *call, in protocol.FindRangesPartition) (*replica.Partition, error) {
	p, err := a.allowedByName(c, auth.Read, in.Topic, in.Partition)
	if err == nil && in.TopicID != (kafka.UUID{}) && in.TopicID != p.TierID().TopicID {
		return nil, kerr.InconsistentTopicID
	}
	return p, err
}

// cleanedTo returns nil for a compacted topic that this broker has not cleaned, because it may have copied a compacted
// log from another broker, or serve a backup.
func (a *API) cleanedTo(p *replica.Partition) *int64 {
	log, logErr := p.Log()
	offset, err := a.Dirs.CleanedTo(p.Name())
	if logErr != nil || err != nil || offset == 0 && (a.ReadOnly || log.Config().CleanupPolicy.Compact()) {
		return nil
	}
	return &offset
}

func (s *rangeSearch) bytesRead() int64 { return s.indexBytes.Load() + s.scannedBytes.Load() }

// workLeft returns how much more the request may scan, within both searchScanWork and the client's quota.
func (s *rangeSearch) workLeft() int64 {
	return min(searchScanWork-s.scanWork.Load(), s.burst-s.bytesRead())
}

// exhausted reports whether the request has reached one of its limits. The time limit applies only once it has scanned
// something.
func (s *rangeSearch) exhausted() bool {
	return s.segments.Load() >= searchSegments || s.ranges.Load() >= searchRanges ||
		s.indexBytes.Load() >= searchIndexBytes || s.workLeft() <= 0 || s.scanWork.Load() > 0 && s.expired()
}

// searchLocal searches the local segments of a partition. One step covers all of them, unless the request may scan
// batches, in which case each segment is a step. It sets p.remote if the search must continue in object storage.
//
// Only an error of the first step is reported. After a later one, the client gets the results so far, and its next
// request starts at the offset that failed.
func (s *rangeSearch) searchLocal(p *partitionSearch) {
	if s.exhausted() {
		p.query.To = p.query.From // only checks the leader and returns its offsets
	}
	for step := range localScanSteps {
		found, err := s.step(p, searchScanWork, p.partition.FindRanges)
		if p.remote = errors.Is(err, commitlog.ErrRemote); p.remote {
			found.Candidates, err = commitlog.Candidates{Next: p.query.From}, nil
		}
		if err != nil {
			if step == 0 {
				p.err = err
			}
			return
		}
		s.add(p, found)
		if found.Done || p.remote || p.query.Scan == nil || s.exhausted() {
			return
		}
	}
}

// step calls find with a limit for its scan. It counts what was scanned even if find fails.
func (s *rangeSearch) step(p *partitionSearch, maxWork int64,
	find func(replica.RangeQuery) (replica.RangeResult, error)) (replica.RangeResult, error) {
	scan := p.query.Scan
	if scan == nil {
		return find(p.query)
	}
	scan.Bytes, scan.Work, scan.MaxWork = 0, 0, min(maxWork, s.workLeft())
	if p.remote {
		scan.Reserve = nil // the number of remote readers limits their memory
	}
	found, err := find(p.query)
	p.result.ScannedBytes += scan.Bytes
	s.scannedBytes.Add(scan.Bytes)
	s.scanWork.Add(scan.Work)
	return found, err
}

// searchAllRemote searches a few partitions at a time, so that it does not fill the broker's remote read queue.
func (s *rangeSearch) searchAllRemote(ctx context.Context, settings replica.TierSettings) {
	ctx, cancel := context.WithTimeout(ctx, settings.LookupTimeout)
	defer cancel()
	var group errgroup.Group
	readers := max(settings.Readers, 1)
	group.SetLimit(readers)
	stepWork := min(remoteScanWork, s.workLeft()/int64(readers))
	for i := range s.partitions {
		if p := &s.partitions[i]; p.remote {
			group.Go(func() error {
				s.searchRemote(ctx, p, stepWork)
				return nil
			})
		}
	}
	_ = group.Wait()
}

// searchRemote searches at most one segment in a step, so that consumers can use the remote reader in between. Like
// searchLocal, it reports only an error of the first step, and otherwise keeps the results so far.
func (s *rangeSearch) searchRemote(ctx context.Context, p *partitionSearch, stepWork int64) {
	p.query.MaxSegments = 1
	for step := 0; step < remoteSteps && !s.exhausted() && ctx.Err() == nil; step++ {
		found, err := s.step(p, stepWork, func(q replica.RangeQuery) (replica.RangeResult, error) {
			return p.partition.FindRangesRemote(ctx, q)
		})
		if err != nil {
			if step == 0 {
				p.err = err
			}
			return
		}
		s.add(p, found)
		if found.Done {
			return
		}
	}
}

// add records the result of a step.
func (s *rangeSearch) add(p *partitionSearch, found replica.RangeResult) {
	out, stats := &p.result, found.Stats
	p.query.From = found.Next
	out.LogStartOffset, out.HighWatermark, out.NextOffset = found.LogStartOffset, found.HighWatermark, found.Next
	for _, r := range found.Ranges {
		out.Ranges = append(out.Ranges, protocol.OffsetRange{From: r.From, To: r.To, SizeBytes: r.SizeBytes()})
	}
	out.Segments += int32(stats.Segments)
	out.KeyIndexes += int32(stats.KeyIndexes)
	out.Summaries += int32(stats.Summaries)
	out.TimeIndexes += int32(stats.TimeIndexes)
	out.WithoutKeyIndex += int32(stats.WithoutKeyIndex)
	out.IndexBytes += stats.BytesRead
	s.segments.Add(int64(stats.Segments))
	s.ranges.Add(int64(len(found.Ranges)))
	s.indexBytes.Add(stats.BytesRead)
}

// replyRanges charges the fetch quota with the response and with the bytes that were read for it.
func (a *API) replyRanges(c *call, s *rangeSearch) {
	response := &protocol.FindRangesResponse{Version: c.version()}
	for _, p := range s.partitions {
		p.result.Remote = p.remote
		if p.err != nil {
			p.result = protocol.FindRangesResult{ErrorCode: a.reportError(c, p.err), LogStartOffset: -1, HighWatermark: -1,
				NextOffset: -1}
		}
		response.Partitions = append(response.Partitions, p.result)
	}
	if m := c.meter; m != nil {
		m.impose(quota.Fetch, m.limiter(quota.Fetch).ChargeSent(s.bytesRead()+int64(len(response.AppendTo(nil)))))
	}
	c.reply(c.encode(response))
}
