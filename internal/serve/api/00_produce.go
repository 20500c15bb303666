package api

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/validation"
)

// Produce (0).
//
// v1: throttle time. v2: log append time. v3: magic 2 only, transactional id. v5: log start offset. v7: zstd.
// v8: record errors and message (KIP-467). v9: flexible. v10: current leader (KIP-951). v11, v12: transactions v2
// (KIP-890). v13: topic ids (KIP-516). Kafka 4 advertises v0 but serves only v3 and later; v0 to v2 are served here.

// The values of acks.
const (
	acksNone   = 0
	acksLeader = 1
	acksAll    = -1
)

// The first Produce versions with each feature.
const (
	firstBatchVersion    = 3  // record batches (magic 2)
	leaderProduceVersion = 10 // the current leader with NOT_LEADER_OR_FOLLOWER
	idProduceVersion     = 13 // topics by id
)

// minLeaderAckTimeout is the shortest timeout with acks=1 for a partition that has followers. Such an append may have
// to wait until the leader's lease is renewed. Kafka ignores the timeout with acks=1, so clients may send any value.
const minLeaderAckTimeout = replica.DefaultSessionTimeout

// produceState is the state of one produce request.
type produceState struct {
	c        *call
	request  protocol.ProduceRequest
	response protocol.ProduceResponse
	failed   bool            // a partition was rejected
	appended []pendingAppend // appends that may have to wait for a flush or for replication

	notifications replica.Notifications
}

// pendingAppend is a batch that is in the leader's log, but has not been acknowledged yet.
type pendingAppend struct {
	partition   *replica.Partition
	leaderEpoch int32
	lastOffset  int64
	result      *protocol.ProducePartitionResponse
	settled     bool // result is final
}

func (a *API) produce(c *call) {
	p := &produceState{c: c}
	if err := p.request.Parse(c.version(), c.request.Body, c.request.Conn.Names()); err != nil {
		a.closeMalformed(c, err)
		return
	}
	mergeDuplicates(&p.request)
	p.makeResults()
	admitted, err := a.admitProduce(p)
	if err != nil {
		a.rejectProduce(p, err)
		return
	}
	a.produceAll(p, admitted)
	if a.tooManyRejections(c.request.Conn) {
		c.reply(protocol.Response{NoReply: true, Close: true, Err: errTooManyRejections})
		return
	}
	a.acknowledge(p)
}

func (a *API) produceAll(p *produceState, admitted txnVerifications) {
	defer p.notifications.Send()
	for i := range p.request.Topics {
		topic := &p.request.Topics[i]
		for j := range topic.Partitions {
			result := &p.response.Topics[i].Partitions[j]
			a.producePartition(p, topic, &topic.Partitions[j], admitted[partitionPosition{i, j}], result)
			p.failed = p.failed || result.ErrorCode != none
		}
	}
}

// admitProduce runs the request-level checks. An error rejects the whole request.
func (a *API) admitProduce(p *produceState) (txnVerifications, error) {
	for _, t := range p.request.Topics {
		for i := range t.Partitions {
			if err := validation.CheckFirst(t.Partitions[i].Records); err != nil {
				return nil, err
			}
		}
	}
	return a.admitTransaction(p.c, &p.request)
}

// mergeDuplicates merges duplicates in a request. If a partition appears twice, its last batch wins, as in Kafka. If a
// topic appears twice, its partitions move to the first entry.
func mergeDuplicates(r *protocol.ProduceRequest) {
	duplicated := hasDuplicates(len(r.Topics), func(i int) topicKey { return topicKey{r.Topics[i].Name, r.Topics[i].ID} })
	for _, t := range r.Topics {
		duplicated = duplicated || hasDuplicates(len(t.Partitions), func(i int) int32 { return t.Partitions[i].Index })
	}
	if !duplicated {
		return
	}
	type position struct{ topic, partition int }
	topics := map[topicKey]int{}
	positions := map[position]int{} // maps a topic's index in merged and a partition id to a slice index
	var merged []protocol.ProduceTopic
	for _, t := range r.Topics {
		key := topicKey{t.Name, t.ID}
		i, known := topics[key]
		if !known {
			i = len(merged)
			topics[key] = i
			merged = append(merged, protocol.ProduceTopic{Name: t.Name, ID: t.ID})
		}
		for _, p := range t.Partitions {
			at := position{i, int(p.Index)}
			if j, known := positions[at]; known {
				merged[i].Partitions[j] = p
				continue
			}
			positions[at] = len(merged[i].Partitions)
			merged[i].Partitions = append(merged[i].Partitions, p)
		}
	}
	r.Topics = merged
}

// hasDuplicates reports whether two of n elements have the same key. It compares a short list pairwise, which needs no
// allocation.
func hasDuplicates[K comparable](n int, key func(int) K) bool {
	if n > 16 {
		seen := make(map[K]struct{}, n)
		for i := range n {
			seen[key(i)] = struct{}{}
		}
		return len(seen) < n
	}
	for i := range n {
		for j := range i {
			if key(i) == key(j) {
				return true
			}
		}
	}
	return false
}

// makeResults allocates one result for each partition.
func (p *produceState) makeResults() {
	n := 0
	for i := range p.request.Topics {
		n += len(p.request.Topics[i].Partitions)
	}
	p.appended = make([]pendingAppend, 0, n)
	results := make([]protocol.ProducePartitionResponse, n)
	p.response.Topics = make([]protocol.ProduceTopicResponse, len(p.request.Topics))
	for i := range p.request.Topics {
		t := &p.request.Topics[i]
		n := len(t.Partitions)
		p.response.Topics[i] = protocol.ProduceTopicResponse{Name: t.Name, ID: t.ID, Partitions: results[:n:n]}
		results = results[n:]
		for j := range t.Partitions {
			p.response.Topics[i].Partitions[j] = protocol.ProducePartitionResponse{Index: t.Partitions[j].Index,
				BaseOffset: -1, LogAppendTimeMs: -1, LogStartOffset: -1}
		}
	}
}

// rejectProduce rejects every partition for the same reason.
func (a *API) rejectProduce(p *produceState, err error) {
	for i := range p.response.Topics {
		for j := range p.response.Topics[i].Partitions {
			a.rejectPartition(p, &p.response.Topics[i].Partitions[j], err)
			a.countProduce(nil, nil, len(p.request.Topics[i].Partitions[j].Records), err)
		}
	}
	p.failed = true
	a.acknowledge(p)
}

func (a *API) rejectPartition(p *produceState, result *protocol.ProducePartitionResponse, err error) {
	result.ErrorCode = a.reportError(p.c, err)
	describeRejection(result, err)
}

// acknowledge responds at once, or when the appended batches are flushed and replicated as required.
func (a *API) acknowledge(p *produceState) {
	if p.request.Acks == acksNone {
		p.charge()
		p.c.noteErrors(&p.response)
		p.c.reply(protocol.Response{NoReply: true, Close: p.failed})
		return
	}
	if !a.mustWait(p) {
		p.send()
		return
	}
	p.c.request.ReleaseBody()
	partitions := make([]*replica.Partition, len(p.appended))
	hasFollowers := false // as in Kafka, a wait for the leader's disk alone counts as local time
	for i := range p.appended {
		partitions[i] = p.appended[i].partition
		hasFollowers = hasFollowers || len(partitions[i].State().Replicas) > 1
	}
	timeout := time.Duration(p.request.TimeoutMs) * time.Millisecond
	if hasFollowers && p.request.Acks == acksLeader {
		timeout = max(timeout, minLeaderAckTimeout)
	}
	if hasFollowers {
		p.c.beginWait(a.Clock())
	}
	ready := replica.AllReady(len(partitions), func(i int) bool { return a.settle(p, &p.appended[i]) })
	complete := func() {
		for i := range p.appended {
			if pending := &p.appended[i]; !pending.settled {
				a.expireAppend(p, pending)
			}
		}
		if hasFollowers {
			p.c.endWait(a.Clock())
		}
		p.send()
	}
	a.Replicas.ParkWith(p.c.ctx, replica.ParkOptions{Partitions: partitions, Timeout: timeout, Ready: ready,
		IgnoresAppends: true, Resume: p.c.request.Resume, Done: func(expired bool) {
			if expired {
				go complete() // it may wait for a flush, which must not delay the connection's earlier responses
				return
			}
			complete()
		}})
}

// expireAppend completes an append after the request's timeout or at shutdown. As in Kafka, these end only the wait for
// the followers, not the wait for the leader's flush.
func (a *API) expireAppend(p *produceState, pending *pendingAppend) {
	pending.partition.AwaitFlushed(p.c.ctx, pending.leaderEpoch, pending.lastOffset)
	if !a.settle(p, pending) {
		pending.result.ErrorCode = a.reportError(p.c, kerr.RequestTimedOut)
	}
}

// mustWait drops the completed appends, and reports whether any remain.
func (a *API) mustWait(p *produceState) bool {
	p.appended = slices.DeleteFunc(p.appended, func(pending pendingAppend) bool { return a.settle(p, &pending) })
	return len(p.appended) > 0
}

// settle completes an append that can be acknowledged or never will be, and reports whether it did. An append
// that fails now keeps its offset in the response, because it is already in the log.
func (a *API) settle(p *produceState, pending *pendingAppend) bool {
	var done bool
	var err error
	if p.request.Acks == acksLeader {
		done, err = pending.partition.Acknowledge(pending.leaderEpoch, pending.lastOffset)
	} else {
		done, err = pending.partition.Replicated(pending.leaderEpoch, pending.lastOffset)
	}
	if err != nil {
		pending.result.ErrorCode = a.reportError(p.c, err)
	}
	pending.settled = done || err != nil
	return pending.settled
}

func (p *produceState) send() {
	p.response.ThrottleMs = p.charge()
	p.c.noteErrors(&p.response)
	const topicBytes, partitionBytes = 32, 36 // enough unless there are error messages
	size := 0
	for _, t := range p.response.Topics {
		size += topicBytes + len(t.Name) + partitionBytes*len(t.Partitions)
	}
	body := protocol.BytesPart(p.response.AppendTo(make([]byte, 0, size), p.c.version()))
	p.c.reply(protocol.Response{Body: protocol.Parts{body}})
}

// producePartition appends the batch for one partition and fills in its response.
//
// admitted is the transaction coordinator's decision on the partition, or zero if none was needed.
func (a *API) producePartition(p *produceState, topic *protocol.ProduceTopic, in *protocol.ProducePartition,
	admitted txnVerification, result *protocol.ProducePartitionResponse) {
	sequenced := sequenceOf(p.c.request.Conn, topic, in)
	partition, batch, err := a.checkProduce(p, topic, in, admitted)
	if err == nil {
		err = sequenced.checkOvertaking(partition)
	}
	if err == nil {
		err = a.firstBatches.check(&sequenced, partition)
	}
	if err == nil && batch != nil {
		err = p.append(partition, batch, admitted.verification, result)
	}
	err = sequenced.finish(err)
	a.countProduce(partition, batch, len(in.Records), err)
	if err == nil {
		if sequenced.idempotent() && !a.mayPipeline(partition) {
			p.c.request.Serial = true
		}
		return
	}
	a.rejectPartition(p, result, err)
	if admitted.text != "" {
		result.ErrorMessage = &admitted.text
	}
	if result.ErrorCode == kerr.NotLeaderForPartition.Code && p.c.version() >= leaderProduceVersion {
		result.CurrentLeader = a.currentLeader(topic.Name, topic.ID, in.Index)
		p.response.NodeEndpoints = a.addEndpoint(p.c, p.response.NodeEndpoints, result.CurrentLeader.LeaderID)
	}
}

// checkProduce returns the partition and the batch to append. The batch is nil if an old message set holds no complete
// message. If only the batch is at fault, the partition is returned with the error.
func (a *API) checkProduce(p *produceState, topic *protocol.ProduceTopic, in *protocol.ProducePartition,
	admitted txnVerification) (*replica.Partition, []byte, error) {
	version := p.c.version()
	partition, err := a.partitionToProduce(p.c, topic, in.Index)
	if err != nil {
		return nil, nil, err
	}
	batch, err := a.singleBatch(in.Records, version)
	switch {
	case err != nil:
		return partition, nil, err
	case admitted.err != nil:
		return partition, nil, admitted.err
	case p.request.Acks < acksAll || p.request.Acks > acksLeader:
		return partition, nil, kerr.InvalidRequiredAcks
	case kafka.IsInternalTopic(partition.Topic) && p.c.caller.ClientID != adminClientID:
		return partition, nil, kerr.InvalidTopicException
	}
	if err := a.admitBatch(batch); err != nil {
		return partition, nil, err
	}
	return partition, batch, nil
}

// partitionToProduce finds a partition that the caller may write to, by the id of its topic from v13 on.
func (a *API) partitionToProduce(c *call, topic *protocol.ProduceTopic, index int32) (*replica.Partition, error) {
	if c.version() >= idProduceVersion {
		return a.allowedByID(c, auth.Write, topic.ID, index)
	}
	return a.allowedByName(c, auth.Write, topic.Name, index)
}

// append appends a batch and fills in its response. If the batch is rejected, it sets only the log start offset.
func (p *produceState) append(partition *replica.Partition, batch []byte, verification *replica.Verification,
	result *protocol.ProducePartitionResponse) error {
	info, err := partition.Append(batch, replica.AppendOptions{Origin: commitlog.OriginClient,
		AllInSync: p.request.Acks == acksAll, LeaderEpoch: replica.NoEpoch, Verification: verification,
		Notifications: &p.notifications})
	result.LogStartOffset = info.LogStartOffset
	if err != nil {
		return err
	}
	result.BaseOffset, result.LogAppendTimeMs = info.BaseOffset, info.LogAppendTime
	if info.Duplicate && info.BaseOffset < 0 {
		result.ErrorCode = kerr.DuplicateSequenceNumber.Code // clients report success without an offset
	}
	if p.request.Acks == acksAll || info.FlushDeferred || partition.InCluster() {
		p.appended = append(p.appended, pendingAppend{partition, info.LeaderEpoch, info.LastOffset, result, false})
	}
	return nil
}
