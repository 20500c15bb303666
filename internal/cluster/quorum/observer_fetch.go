package quorum

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka"
)

const (
	fetchWait  = 500 * time.Millisecond
	fetchBytes = 1 << 20
)

var (
	errOtherAnswer  = errors.New("the answer does not match the request")
	errOtherHistory = errors.New("the controllers have lost metadata that they had committed")
)

// fetcher is the state of the goroutine that copies the log. No other goroutine changes the end of the log.
type fetcher struct {
	*Observer
	address string
	conn    *peer.Conn

	epoch         int32 // the newest leader epoch that a controller has named
	storedEpoch   int32 // the one in quorum-state
	lastEpoch     int32 // that of the last record
	highWatermark int64 // from the last answer; a controller answers at once when it has a higher one

	checkedEpoch int32 // the epoch in which checkVoters passed, or -1
	nameless     bool  // the controller refused to list the voters

	triedDisk time.Time // when the disk was last found full
}

// fetch sends one Fetch and acts on its answer.
func (f *fetcher) fetch() error {
	resp, err := f.conn.Request(f.life, f.fetchRequest())
	if err != nil {
		return retriable{err}
	}
	p, err := f.leadersAnswer(resp.(*kmsg.FetchResponse))
	if err != nil {
		return err
	}
	if err := f.checkVoters(); err != nil { // before any write, because the folder may be a voter's
		return err
	}
	if err := f.follow(p.CurrentLeader.LeaderID); err != nil {
		return err
	}
	switch {
	case p.DivergingEpoch.Epoch >= 0:
		return f.truncate(p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset)
	case p.SnapshotID.Epoch >= 0 || p.SnapshotID.EndOffset >= 0:
		return f.fetchSnapshot(SnapshotID{p.SnapshotID.EndOffset, p.SnapshotID.Epoch})
	default:
		return f.append(p.RecordBatches, p.HighWatermark)
	}
}

func (f *fetcher) fetchRequest() *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.CurrentLeaderEpoch, p.FetchOffset, p.LastFetchedEpoch = f.epoch, f.EndOffset(), f.lastEpoch
	p.ReplicaDirectoryID, p.HighWatermark, p.PartitionMaxBytes = f.o.DirectoryID, f.highWatermark, fetchBytes
	req := kmsg.NewPtrFetchRequest()
	req.ClusterID, req.ReplicaID, req.ReplicaState.ID = &f.remote.ClusterID, f.replicaID(), f.replicaID()
	req.MaxWaitMillis, req.MaxBytes = int32(fetchWait.Milliseconds()), fetchBytes
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: kafka.MetadataTopic, TopicID: kafka.MetadataTopicID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

// leadersAnswer returns the partition of a response, if it comes from the leader of the current epoch.
func (f *fetcher) leadersAnswer(resp *kmsg.FetchResponse) (*kmsg.FetchResponseTopicPartition, error) {
	if err := f.refusal(resp.ErrorCode); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, f.failed(errOtherAnswer)
	}
	p := &resp.Topics[0].Partitions[0]
	leader, err := p.CurrentLeader, f.refusal(p.ErrorCode)
	switch {
	case err == nil && leader.LeaderEpoch == f.epoch:
		return p, nil
	case err != nil && leader.LeaderEpoch < 0:
		return nil, err
	case leader.LeaderEpoch < f.epoch:
		return nil, f.failed(fmt.Errorf("the controller is in epoch %d, but this broker has seen epoch %d",
			leader.LeaderEpoch, f.epoch))
	case err == nil:
		return nil, f.failed(errOtherAnswer)
	}
	hint := redirect{err, f.addressOf(leader.LeaderID, resp.Brokers), leader.LeaderEpoch > f.epoch}
	if f.epoch = leader.LeaderEpoch; hint.address == "" {
		return nil, err
	}
	return nil, hint
}

// addressOf returns the address of a controller, or "". The settings come first, because this broker may reach the
// controller by another name than the other voters do.
func (f *fetcher) addressOf(id int32, named []kmsg.FetchResponseBroker) string {
	for _, node := range named {
		if node.NodeID == id && f.remote.Voters[id] == "" {
			return net.JoinHostPort(node.Host, strconv.Itoa(int(node.Port)))
		}
	}
	return f.remote.Voters[id]
}

// refusal converts an error code of Fetch or FetchSnapshot.
func (f *fetcher) refusal(code int16) error {
	switch err := kerr.ErrorForCode(code); code {
	case 0:
		return nil
	case kerr.InconsistentClusterID.Code:
		return f.otherCluster()
	case kerr.ClusterAuthorizationFailed.Code:
		return fmt.Errorf("the controller at %s does not let this broker read the metadata: %w\nadd the broker's user to "+
			"the controllers' super.users, or allow it ClusterAction on the cluster", f.address, err)
	case kerr.UnknownTopicID.Code:
		return f.failed(errors.New("this is a broker's listener: use the addresses of the controllers"))
	default:
		return f.failed(err)
	}
}

// otherCluster is final only at the start. Later it usually means that the controller runs on an empty disk, and the
// brokers must keep serving until it is restored.
func (f *fetcher) otherCluster() error {
	err := fmt.Errorf("the controller at %s is not in cluster %s, which meta.properties names: %w\n"+
		"if the controller has lost its disk, restore it from a broker's %s",
		f.address, f.remote.ClusterID, kerr.InconsistentClusterID, folder)
	old := f.active.get()
	if old == nil {
		return fmt.Errorf("%w\notherwise correct the controllers' addresses, or format an empty log directory with the "+
			"id that `kafka-cluster cluster-id` prints", err)
	}
	if old.address == f.address { // forwarded requests carry no cluster id
		f.active.set(&activeController{versions: old.versions})
		old.close()
	}
	return retriable{err}
}

func (f *fetcher) failed(cause error) error {
	return retriable{fmt.Errorf("fetch the metadata from %s: %w", f.address, cause)}
}

// follow records that the node at the current address is the active controller.
func (f *fetcher) follow(leader int32) error {
	if f.storedEpoch != f.epoch {
		state := electionState{LeaderID: leader, LeaderEpoch: f.epoch, Voters: slices.Sorted(maps.Keys(f.remote.Voters))}
		if len(state.Voters) == 0 {
			// Kafka 4.3.1 can crash at its start if the file names a leader that is not among the voters it knows.
			state.DataVersion, state.LeaderID = 1, -1
		}
		if err := state.write(f.o.FS, f.dir); err != nil {
			return err
		}
		f.storedEpoch = f.epoch
	}
	if old := f.active.get(); old == nil || old.epoch != f.epoch || old.address != f.address {
		f.o.Logger.Info("following the active controller", "controller", leader, "address", f.address, "epoch", f.epoch)
		f.active.set(f.newActiveController())
		old.close()
	}
	return nil
}

func (f *fetcher) append(batches []byte, highWatermark int64) error {
	fetched := sequence{next: f.EndOffset(), epoch: f.lastEpoch}
	if _, err := readChunk(batches, 0, fetched.add); err != nil {
		return f.failed(err)
	}
	if fetched.epoch > f.epoch { // the node lost its leadership and copied other records while it sent the answer
		return f.failed(kerr.FencedLeaderEpoch)
	}
	if fetched.control {
		f.checkedEpoch = -1
	}
	<-f.turn
	defer f.turn.release()
	if fetched.next > f.EndOffset() {
		if _, err := f.log.AppendAsFollower(batches); err != nil {
			return fmt.Errorf("append to the metadata log %s: %w", f.dir, err)
		}
	}
	f.lastEpoch, f.highWatermark = fetched.epoch, highWatermark
	f.commit(highWatermark)
	return nil
}

// truncate removes records that the controller does not have. In its log, epoch ends at offset.
func (f *fetcher) truncate(epoch int32, offset int64) (err error) {
	<-f.turn
	defer f.turn.release()
	if _, own := f.log.EpochEnd(epoch); own >= 0 {
		offset = min(offset, own)
	}
	end := f.EndOffset()
	switch {
	case offset < f.committed || end == f.committed:
		return f.otherHistory(offset)
	case offset >= end: // the list of epochs is incomplete; all uncommitted records can be fetched again
		offset = f.committed
	}
	f.o.Logger.Info("removing metadata that was never committed", "from_offset", offset, "end_offset", end)
	if err := f.log.TruncateTo(offset); err != nil {
		return err
	}
	f.lastEpoch, err = f.epochAtEnd()
	return err
}

func (f *fetcher) otherHistory(shared int64) error {
	return fmt.Errorf("%w: the log of the controller at %s differs from %s at or before offset %d, but the records "+
		"below %d were committed\nif the controllers were restored from a backup, move that folder out of the log "+
		"directory and start again", errOtherHistory, f.address, f.dir, shared, f.committed)
}
