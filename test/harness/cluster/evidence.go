//go:build oracle

package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// evidence holds the facts about one topic on which the judge decides.
type evidence struct {
	history
	replicas [][]storedLog  // by partition
	leaders  map[term]int32 // from the controller's log
	claims   []claim        // from the output of Tidemark's brokers
}

type term struct{ partition, epoch int32 }

// claim says that a broker has acted as the leader.
type claim struct {
	term
	broker int32
}

// storedLog is the content of a replica's .log files. The client library decodes it, not the code under test.
type storedLog struct {
	node    int32
	start   int64 // of the first segment
	bytes   []byte
	records []*kgo.Record
}

func (n *Node) segmentFiles(topic string, partition int32) (files []string) {
	for dir := range strings.SplitSeq(n.Settings["log.dirs"], ",") {
		found, _ := filepath.Glob(fmt.Sprintf("%s/%s-%d/[0-9]*.log", dir, topic, partition)) // the pattern is valid
		files = append(files, found...)
	}
	return files
}

func (n *Node) storedLog(topic string, partition int32) (storedLog, error) {
	l := storedLog{node: n.ID}
	files := n.segmentFiles(topic, partition)
	if len(files) == 0 {
		return l, fmt.Errorf("%v has no log of %s-%d", n, topic, partition)
	}
	_, _ = fmt.Sscanf(filepath.Base(files[0]), "%d", &l.start) // the pattern has checked it
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return l, err
		}
		l.bytes = append(l.bytes, content...)
	}
	err := l.decode(partition)
	return l, err
}

func (l *storedLog) decode(partition int32) error {
	decoded, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Partition: partition},
		&kmsg.FetchResponseTopicPartition{Partition: partition, RecordBatches: l.bytes}, kgo.DefaultDecompressor(), nil)
	l.records = decoded.Records
	return decoded.Err
}

func (c *Cluster) storedReplicas(topic string, partitions []Partition) (all [][]storedLog, err error) {
	all = make([][]storedLog, len(partitions))
	for i, p := range partitions {
		for _, id := range p.Replicas {
			l, failed := c.Broker(id).storedLog(topic, p.Partition)
			all[i], err = append(all[i], l), errors.Join(err, failed)
		}
	}
	return all, err
}

// storedTiers is storedReplicas with the remote records before those of each replica.
func (w *Load) storedTiers(partitions []Partition) ([][]storedLog, error) {
	all, err := w.cluster.storedReplicas(w.topic, partitions)
	if err != nil || !w.tiered {
		return all, err
	}
	for partition, replicas := range all {
		copies, err := w.cluster.store.copies(w.topic, int32(partition))
		for i := 0; i < len(replicas) && err == nil; i++ {
			replicas[i], err = beneath(replicas[i], copies, int32(partition))
		}
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// logs returns one replica of each partition.
func (e *evidence) logs() (logs []storedLog) {
	for _, replicas := range e.replicas {
		logs = append(logs, replicas[0])
	}
	return logs
}

// electedLeaders returns which broker has led a topic's partitions in each epoch.
func (ch chronicle) electedLeaders(topic string) (map[term]int32, error) {
	leaders, epochs := map[term]int32{}, map[int32]int32{}
	var id kafka.UUID
	for _, stored := range ch {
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
	for _, n := range c.Brokers {
		for _, match := range line.FindAllStringSubmatch(n.History(), -1) {
			one := claim{broker: n.ID}
			_, _ = fmt.Sscanf(match[1], "%d epoch=%d", &one.partition, &one.epoch) // the pattern has checked it
			claims = append(claims, one)
		}
	}
	return claims
}
