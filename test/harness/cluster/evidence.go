package cluster

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/vfs"
)

// Evidence holds the facts about one topic on which the checker decides.
type Evidence struct {
	history
	replicas [][]StoredLog  // by partition
	leaders  map[term]int32 // from the controller's log
	claims   []claim        // from the output of Tidemark's brokers
}

type term struct{ partition, epoch int32 }

// claim says that a broker has acted as the leader.
type claim struct {
	term
	broker int32
}

// StoredLog is the content of a replica's .log files. The client library decodes it, not the code under test.
type StoredLog struct {
	node    int32
	start   int64 // of the first segment
	bytes   []byte
	Records []*kgo.Record
}

// StoredLog reads a replica from the node's disk.
func (n *Node) StoredLog(topic string, partition int32) (StoredLog, error) {
	l := StoredLog{node: n.ID}
	files := n.SegmentFiles(topic, partition)
	if len(files) == 0 {
		return l, fmt.Errorf("%v has no log of %s-%d", n, topic, partition)
	}
	_, _ = fmt.Sscanf(filepath.Base(files[0]), "%d", &l.start) // the pattern has checked it
	for _, file := range files {
		content, err := vfs.ReadFile(n.FS, file)
		if err != nil {
			return l, err
		}
		l.bytes = append(l.bytes, content...)
	}
	err := l.decode(partition)
	return l, err
}

func (l *StoredLog) decode(partition int32) error {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Partition: partition},
		&kmsg.FetchResponseTopicPartition{Partition: partition, RecordBatches: l.bytes}, kgo.DefaultDecompressor(), nil)
	l.Records = decoded.Records
	return decoded.Err
}

func (c *Cluster) storedReplicas(topic string, partitions []Partition) (all [][]StoredLog, err error) {
	all = make([][]StoredLog, len(partitions))
	for i, p := range partitions {
		for _, id := range p.Replicas {
			l, failed := c.Broker(id).StoredLog(topic, p.Partition)
			all[i], err = append(all[i], l), errors.Join(err, failed)
		}
	}
	return all, err
}

// storedTiers is storedReplicas with the remote records before those of each replica.
func (w *Workload) storedTiers(partitions []Partition) ([][]StoredLog, error) {
	all, err := w.Cluster.storedReplicas(w.Topic, partitions)
	if err != nil || !w.tiered {
		return all, err
	}
	for partition, replicas := range all {
		copies, err := w.Cluster.Store.Copies(w.Topic, int32(partition))
		for i := 0; i < len(replicas) && err == nil; i++ {
			replicas[i], err = withRemoteBatches(replicas[i], copies, int32(partition))
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// logs returns one replica of each partition.
func (e *Evidence) logs() (logs []StoredLog) {
	for _, replicas := range e.replicas {
		logs = append(logs, replicas[0])
	}
	return logs
}

// electedLeaders returns which broker has led a topic's partitions in each epoch.
func (h metadataHistory) electedLeaders(topic string) (map[term]int32, error) {
	leaders, epochs := map[term]int32{}, map[int32]int32{}
	var id kafka.UUID
	for _, stored := range h {
		if stored.Attrs.IsControl() {
			continue
		}
		r, err := metadata.DecodeRecord(stored.Value)
		if err != nil {
			return nil, err
		}
		switch r := r.Body.(type) {
		case *metadata.TopicRecord:
			if r.Name == topic {
				id = r.TopicID
			}
		case *metadata.PartitionRecord:
			if r.TopicID == id {
				leaders[term{r.PartitionID, 0}] = r.Leader
			}
		case *metadata.PartitionChangeRecord:
			if r.TopicID == id && r.Leader != metadata.NoLeaderChange {
				epochs[r.PartitionID]++
				leaders[term{r.PartitionID, epochs[r.PartitionID]}] = r.Leader
			}
		}
	}
	return leaders, nil
}

func (c *Cluster) leadershipClaims(topic string) (claims []claim) {
	line := regexp.MustCompile(`leading a partition.* partition=` + regexp.QuoteMeta(topic) + `-(\d+ epoch=\d+)`)
	for _, n := range slices.Concat(c.Brokers, c.removed) {
		for _, match := range line.FindAllStringSubmatch(n.History(), -1) {
			one := claim{broker: n.ID}
			_, _ = fmt.Sscanf(match[1], "%d epoch=%d", &one.partition, &one.epoch) // the pattern has checked it
			claims = append(claims, one)
		}
	}
	return claims
}

// Holds reports whether the final log has a record.
func (e *Evidence) Holds(s Position) bool {
	return findRecord(e.replicas[s.partition][0].Records, s) >= 0
}
