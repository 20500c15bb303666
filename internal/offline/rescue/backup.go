package rescue

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/backup"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/record"
)

// With fewer brokers than replicas, restored topics get one replica per broker, and stay writable regardless of
// min.insync.replicas. __transaction_state is created again, so it needs a replication factor that fits.

// BackupOptions describe the node that [FromBackup] creates. Only From, To and NodeID differ within a cluster.
type BackupOptions struct {
	From backup.Dir
	To   string
	// Point is the number of the restore point. If it is 0, the last point is used, or the last one up to TimeMs.
	Point  int
	TimeMs *int64
	// RestoreTimeMs replaces the current time, so that a node that is restored later gets the same contents.
	RestoreTimeMs *int64
	// Select returns the topics to restore from the chosen point. If it is nil, all are restored.
	Select  func(point int, topics []string) ([]string, error)
	Configs map[string]string // set for every topic but the internal ones

	NodeID      int32
	Brokers     map[int32]string // the rack of each broker, or ""
	Controllers []int32
	Voters      []record.VoterInfo // of a dynamic quorum: sorted, and without directory ids
}

// RestoredNode describes the result of [FromBackup].
type RestoredNode struct {
	Type       string `json:"type"` // "restoredNode"
	Point      int    `json:"point"`
	TimeMs     int64  `json:"timeMs"`
	ClusterID  string `json:"clusterId"`
	NodeID     int32  `json:"nodeId"`
	Topics     int    `json:"topics"`     // in the cluster
	Partitions int    `json:"partitions"` // on this node
	SizeBytes  int64  `json:"sizeBytes"`  // on this node
}

// backupRestore is one run of FromBackup.
type backupRestore struct {
	*planRunner
	BackupOptions
	now     time.Time // Clock returns the time of the point
	point   *backup.Point
	topics  []*backupTopic
	byName  map[string]*backupTopic
	home    *logDir
	records []metadata.Record

	// defaults has only the cluster-wide configs of the point, and determines what is written. server also has the
	// node's own properties, and so affects only a single node.
	defaults, server *config.Node
}

// backupTopic is a topic of the new cluster.
type backupTopic struct {
	*backup.Topic
	id      kafka.UUID
	configs map[string]string
	logs    []*backupLog // the replicas on this node
}

// FromBackup creates one node of a new cluster from a restore point. What it writes depends only on the point, its age
// in days and b, so all nodes get the same metadata log and identical replicas. It verifies the node's partitions
// before it writes.
func FromBackup(ctx context.Context, o Options, b BackupOptions) (*Summary, error) {
	lock, err := b.From.Lock()
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	r := &backupRestore{BackupOptions: b, now: o.Clock(), byName: map[string]*backupTopic{}}
	o.Clock = func() time.Time { return time.UnixMilli(r.point.TimeMs) }
	return run(ctx, o, func(p *planRunner) error {
		r.planRunner = p
		for _, stage := range []func() error{r.choosePoint, r.chooseTime, r.checkDestination, r.selectTopics,
			r.buildMetadata, r.examineLogs, r.planWrites} {
			if err := stage(); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *backupRestore) choosePoint() (err error) {
	r.point, err = r.From.Choose(r.Point, r.TimeMs, r.Zone)
	return err
}

// checkDestination fails before the backup is read. That can take hours, so planWrites examines the directory again.
func (r *backupRestore) checkDestination() error {
	out, err := r.planDestination("backup", nil, r.To)
	r.steps = nil
	if out.overlaps(r.From.Path) {
		return fmt.Errorf("%s and the backup %s overlap: restore to another directory", r.To, r.From.Path)
	}
	r.home = newLogDir(out.root)
	r.home.meta = checkpoint.MetaProperties{NodeID: r.NodeID, DirectoryID: r.deriveID(r.NodeID)}
	return err
}

func (r *backupRestore) selectTopics() (err error) {
	var names []string
	for _, t := range r.point.Topics {
		names = append(names, t.Name)
	}
	if r.Select != nil {
		if names, err = r.Select(r.point.Number, names); err != nil && r.point.Unavailable() != nil {
			return fmt.Errorf("%w; restore point %d omits the unavailable topics %s", err, r.point.Number,
				shortList(r.point.Unavailable()))
		}
	}
	slices.Sort(names)
	for _, t := range r.point.Topics {
		if _, selected := slices.BinarySearch(names, t.Name); selected {
			r.byName[t.Name] = &backupTopic{Topic: t, id: cmp.Or(t.ID, r.deriveID("topic", t.Name))}
			r.topics = append(r.topics, r.byName[t.Name])
		}
	}
	return err
}

// examineLogs reads the node's partitions, and reports what the result will lack.
func (r *backupRestore) examineLogs() error {
	node := RestoredNode{Type: "restoredNode", Point: r.point.Number, TimeMs: r.point.TimeMs,
		ClusterID: r.home.meta.ClusterID, NodeID: r.NodeID, Topics: len(r.topics)}
	for _, t := range r.topics {
		node.Partitions, node.SizeBytes = node.Partitions+len(t.logs), node.SizeBytes+t.sizeBytes()
	}
	r.Report(node)
	for _, o := range r.point.Omitted {
		if o.Accepted {
			r.warn("omitted", "%s", o.What)
		} else {
			r.warnIncomplete("omitted", "%s", o.What)
		}
	}
	if r.point.Unavailable() != nil {
		if n := r.From.LastWithAllTopics(r.point.Number); n > 0 {
			r.warn("omitted", "to restore the last earlier point that has all topics, pass --point %d", n)
		}
	}
	add, end := r.Progress("verify", node.SizeBytes)
	defer end()
	r.advance = add
	for _, t := range r.topics {
		examine := r.verifyLogs
		switch t.Name {
		case kafka.OffsetsTopic:
			examine = r.correctCommits
		case kafka.ShareStateTopic:
			examine = r.correctShareState
		}
		if err := examine(t); err != nil {
			return err
		}
	}
	return nil
}

func (r *backupRestore) verifyLogs(t *backupTopic) error {
	for _, l := range t.logs {
		if err := r.eachBatch(l, func(record.Header, []byte) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}

func (t *backupTopic) sizeBytes() (size int64) {
	for _, l := range t.logs {
		size += l.Bytes
	}
	return size
}

func (r *backupRestore) planWrites() error {
	out, err := r.planDestination("backup", nil, r.To)
	for _, t := range r.topics {
		count, size := int64(len(t.logs)), t.sizeBytes()
		if count == 0 {
			continue
		}
		r.add(step{file: r.home.file(t.Name + "-*"), disk: out.disk, writeBytes: size + count*emptyPartitionBytes,
			readBytes: size, what: fmt.Sprintf("restore %s with %s", numFmt.Count(count, "partition"), human.FormatBytes(size)),
			do: func() (err error) {
				for i := 0; i < len(t.logs) && err == nil; i++ {
					err = cmp.Or(r.writeLog(t, t.logs[i]), r.ctx.Err())
				}
				return err
			}})
	}
	r.add(step{file: r.home.metadataDir().path, what: "write the metadata", do: r.writeMetadata})
	r.add(step{file: r.home.path, what: "format it as " + ownerText(r.home.meta), do: func() error {
		if err := r.writeCheckpoints(r.home); err != nil {
			return err
		}
		if err := r.format(r.home); err != nil {
			return err
		}
		return out.complete(nil)
	}})
	return err
}
