//go:build oracle

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/offline/audit"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/connect"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
	"tidemark/vfs"
)

// store is the remote storage of a cluster. Tidemark's brokers alone get an S3 server. Java's plug-in has no back end
// for that, so a cluster with a Java broker shares a folder, which never fails.
type store struct {
	*s3test.Faults
	bucket   bucket.Store
	settings map[string]string
	read     map[string]remoteCopy // by the key of the manifest; objects never change
}

var quickTiers = map[string]string{
	"remote.log.manager.task.interval.ms":                      "300",
	"remote.log.manager.task.retry.backoff.max.ms":             "1000",
	"log.retention.check.interval.ms":                          "300",
	"log.initial.task.delay.ms":                                "300",
	"log.segment.delete.delay.ms":                              "1000",
	"remote.log.metadata.manager.listener.name":                "CLIENT",
	"rlmm.config.remote.log.metadata.topic.num.partitions":     "3",
	"rlmm.config.remote.log.metadata.topic.replication.factor": "3",
	"rlmm.config.remote.log.metadata.topic.min.isr":            "2",
}

func (c *Cluster) newStore(t testing.TB) *store {
	s := &store{Faults: new(s3test.Faults), read: map[string]remoteCopy{}}
	var place tier.Settings
	if c.hasJavaBrokers() {
		place.Root = t.TempDir()
		s.settings = c.Kafka.AivenStorage(t, place.Root)
		for key, value := range c.security.clientSettings(nodeUser) {
			s.settings["rlmm.config.remote.log.metadata.common.client."+key] = value
		}
	} else {
		server := s3test.Fake(t)
		s.Faults, s.settings, place.S3 = &server.Faults, server.Properties(), server.Settings()
	}
	maps.Copy(s.settings, quickTiers)
	var err error
	s.bucket, err = connect.Bucket(vfs.OS(), place)
	must(t, err)
	return s
}

func (c *Cluster) hasJavaBrokers() bool {
	return slices.Contains(slices.Concat(c.options.Combined, c.options.Brokers), Java)
}

func (s *store) nodeSettings() map[string]string {
	if s == nil {
		return nil
	}
	return s.settings
}

// keys lists the objects of all topics that have had a name, but not their catalogs.
func (s *store) keys(topic string) (keys []string, err error) {
	const idLength = 22
	objects, err := s.bucket.List(context.Background(), bucket.Query{Prefix: topic + "-"})
	for _, o := range objects {
		if strings.Index(o.Key, "/") == len(topic)+1+idLength {
			keys = append(keys, o.Key)
		}
	}
	return keys, err
}

// remoteCopy is a segment whose three objects are in the store.
type remoteCopy struct {
	Start   int64 `json:"startOffset"`
	End     int64 `json:"endOffset"`
	Broker  int32 `json:"brokerId"`
	content []byte
}

func (c remoteCopy) String() string { return fmt.Sprintf("%d-%d by %d", c.Start, c.End, c.Broker) }

// copies returns those of a partition by their start offsets, whatever the metadata topic says about them.
func (s *store) copies(topic string, partition int32) (all []remoteCopy, err error) {
	keys, err := s.keys(topic)
	for _, key := range keys {
		name, isManifest := strings.CutSuffix(key, ".rsm-manifest")
		if !isManifest || path.Base(path.Dir(key)) != fmt.Sprint(partition) {
			continue
		}
		if _, known := s.read[key]; !known {
			var manifest struct{ RemoteLogSegmentMetadata remoteCopy }
			text, err := s.get(key)
			if err == nil {
				manifest.RemoteLogSegmentMetadata.content, err = s.get(name + ".log")
			}
			if errors.Is(err, bucket.ErrNotFound) { // it is being deleted
				continue
			}
			if err = cmp.Or(err, json.Unmarshal(text, &manifest)); err != nil {
				return nil, err
			}
			s.read[key] = manifest.RemoteLogSegmentMetadata
		}
		all = append(all, s.read[key])
	}
	slices.SortFunc(all, func(a, b remoteCopy) int { return cmp.Compare(a.Start, b.Start) })
	return all, err
}

func (s *store) get(key string) ([]byte, error) {
	body, err := s.bucket.Get(context.Background(), key, 0, bucket.ToEnd)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return io.ReadAll(body)
}

// beneath puts the remote batches before those of a replica. Without an unclean election there is only one history, so
// all copies must agree with each other, and leave no gap from offset 0 on.
func beneath(l storedLog, copies []remoteCopy, partition int32) (storedLog, error) {
	var remote []byte
	var next int64
	places := map[int64]int{} // of the batches in remote
	for _, c := range copies {
		for rest := c.content; len(rest) > 0; {
			first, after, size := batchAt(rest)
			batch := rest[:size]
			rest = rest[size:]
			switch at, known := places[first]; {
			case first >= l.start:
			case first == next:
				places[first], remote, next = len(remote), append(remote, batch...), after
			case first < next && (!known || !bytes.HasPrefix(remote[at:], batch)):
				return l, fmt.Errorf("the remote copies of partition %d differ at offset %d", partition, first)
			}
		}
	}
	if next != l.start {
		return l, fmt.Errorf("broker %d has partition %d from offset %d on, but the remote copies end at %d",
			l.node, partition, l.start, next)
	}
	l.start, l.bytes = 0, append(remote, l.bytes...)
	err := l.decode(partition)
	return l, err
}

// tierHarm matches the lines that neither a fault of a node nor one of the store explains.
var tierHarm = regexp.MustCompile(`(WARN|ERROR).* remote=true|does not list records|records about remote segments ` +
	`are gone|describes no remote segment|copying a damaged segment`)

// verifyBucket waits until "log verify" has read all copies of a topic without a finding. It allows only objects that
// a leader has stored after its successor had deleted the copy: if it then dies, nobody knows of them.
func (c *Cluster) verifyBucket(t testing.TB, topic string) {
	t.Helper()
	args := slices.Concat([]string{"log", "verify", "--json", "--deep", "--min-age", "0", "--topic", topic, "--config",
		propertiesFile(t, c.store.settings), "--bootstrap-server", c.live()[0].Addr}, c.security.toolArgs(t))
	retry(t, "a clean bucket", func(context.Context) error {
		r := proc.Run(t, "", proc.Tidemark(t), args...)
		if r.Exit > 1 || r.Stderr != "" {
			return fmt.Errorf("%+v", r)
		}
		for line := range strings.Lines(r.Stdout) {
			var f verify.Finding
			must(t, json.Unmarshal([]byte(line), &f))
			if f.Kind == audit.OrphanObject && strings.Contains(f.What, "this copy is deleted") {
				t.Logf("%d copies of %s-%d were stored after their deletion", f.Count, topic, f.Partition)
			} else if f.Type == "finding" {
				return errors.New(line)
			}
		}
		return nil
	})
}

// awaitEviction waits until some replicas have no local record of a partition.
func awaitEviction(t testing.TB, topic string, partition int32, nodes ...*Node) {
	t.Helper()
	for _, n := range nodes {
		retry(t, fmt.Sprint("local retention on ", n), func(context.Context) error {
			if l, err := n.storedLog(topic, partition); err != nil || len(l.records) > 0 {
				return errors.Join(err, fmt.Errorf("%d records of %s are local", len(l.records), topic))
			}
			return nil
		})
	}
}

// lead makes a broker the leader of all partitions of a topic.
func (c *Cluster) lead(t testing.TB, topic string, n *Node) {
	t.Helper()
	var orders [][]int32
	for _, p := range c.WaitInSync(t, topic) {
		others := slices.DeleteFunc(p.Replicas, func(id int32) bool { return id == n.ID })
		orders = append(orders, append([]int32{n.ID}, others...))
	}
	c.moveReplicas(t, topic, orders...)
	c.ElectPreferred(t, topic)
}
