package why

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

// Each broker gathers the facts about its own logs and transactions on request. The handlers never call another node,
// so two nodes that query each other cannot deadlock.
const (
	askLogs         noderpc.Kind[logsRequest, logsResponse]       = "why-logs"
	askTransactions noderpc.Kind[[]int64, []describedTransaction] = "why-transactions"
)

// runningSampleBytes limits how much a broker reads across all its logs. Background verification finds corruption
// outside the samples.
const runningSampleBytes = 64 << 20

// Node holds the components of a running broker.
type Node struct {
	ID           int32
	FS           vfs.FS
	Now          time.Time
	Image        *metadata.Image
	Dirs         *logdir.Manager
	Replicas     *replica.Manager
	Transactions *coordinator.Transactions
	Memory       record.Memory // for decompression
	CleanerOff   bool
	ReadOnly     bool
}

type logsRequest struct {
	Question
	GroupTopics map[string]bool `json:"GroupTopics"`
	Positions   []positions     `json:"Positions"`
	// Asked lists the brokers that receive the request. Each describes the partitions that it leads.
	Asked   []int32       `json:"Asked"`
	Reading time.Duration `json:"Reading"` // time limit for reading; 0 means none
	// WithInternal is always set. Without it, release 0.7.0 omits the internal topics on which the selection may depend.
	WithInternal bool `json:"WithInternal,omitempty"`
}

type positions struct {
	kafka.TopicPartition
	Offsets []int64 `json:"Offsets"`
}

type logsResponse struct {
	Replicas   []describedReplica          `json:"Replicas"`
	Configs    map[string]commitlog.Config `json:"Configs"` // by topic
	Leftovers  []describedLeftover         `json:"Leftovers"`
	LogDirs    []string                    `json:"LogDirs"`
	Gaps       []string                    `json:"Gaps"`
	Bytes      int64                       `json:"Bytes"`
	BytesRead  int64                       `json:"BytesRead"`
	CleanerOff bool                        `json:"CleanerOff"`
}

type describedReplica struct {
	kafka.TopicPartition
	Profile       *inspect.Profile `json:"Profile"`
	Dir           string           `json:"Folder"`
	Follows       bool             `json:"Follows,omitempty"`
	CleanedTo     int64            `json:"CleanedTo"`
	Uncleanable   string           `json:"Uncleanable,omitempty"`
	RepairFailure string           `json:"RepairFailure,omitempty"`
	AwaitedSpace  int64            `json:"AwaitedSpace,omitempty"`
	ExpiryDelayed bool             `json:"ExpiryDelayed,omitempty"`
}

type describedLeftover struct {
	Location  layout.Location `json:"Location"`
	Bytes     int64           `json:"Bytes"`
	RenamedMs int64           `json:"RenamedMs"`
	TopicID   kafka.UUID      `json:"TopicID"`
}

type describedTransaction struct {
	ID         string    `json:"ID"`
	ProducerID int64     `json:"ProducerID"`
	StartMs    int64     `json:"StartMs"`
	State      txn.State `json:"State"`
	TimeoutMs  int64     `json:"TimeoutMs"`
}

// RegisterHandlers registers the handlers for the requests of [DiagnoseCluster]. The ready function returns the node's
// broker, or an error that says why it is unavailable.
func RegisterHandlers(d *noderpc.Mux, ready func() (Node, error)) {
	var mu await.Mutex // only one request reads the disks at a time
	askLogs.Handle(d, func(ctx context.Context, q logsRequest) (logsResponse, error) {
		if q.Reading > 0 {
			limited, cancel := context.WithTimeout(ctx, q.Reading)
			defer cancel()
			ctx = limited
		}
		if err := mu.LockContext(ctx); err != nil {
			return logsResponse{}, err
		}
		defer mu.Unlock()
		n, err := ready()
		if err != nil {
			return logsResponse{}, err
		}
		return n.describeLogs(ctx, q), nil
	})
	askTransactions.Handle(d, func(ctx context.Context, producers []int64) ([]describedTransaction, error) {
		n, err := ready()
		if err != nil {
			return nil, err
		}
		return n.describeTransactions(ctx, producers), nil
	})
}

// describeLogs reads this broker's logs for a diagnosis. It omits a follower replica that has no problem of its own if
// the leader has also been asked, because the leader's replica then represents the partition.
func (n Node) describeLogs(ctx context.Context, q logsRequest) logsResponse {
	g := newGatherer(filecache.KeepCold(n.FS), q.Question, n.Now)
	g.runningMs, g.image, g.memory, g.readOnly, g.groupTopics = g.nowMs, n.Image, n.Memory, n.ReadOnly, q.GroupTopics
	for _, d := range n.Dirs.Directories() {
		if d.Err == nil {
			g.readLogDir(filepath.Clean(d.Path), !n.ReadOnly)
		}
	}
	offsets := map[kafka.TopicPartition][]int64{}
	for _, p := range q.Positions {
		offsets[p.TopicPartition] = p.Offsets
	}
	g.readPartitions(ctx, n.candidates(), offsets, runningSampleBytes, func(int64) {})
	response := logsResponse{Configs: map[string]commitlog.Config{}, LogDirs: g.logDirs, Gaps: g.summary.Gaps,
		Bytes: g.bytes, BytesRead: g.summary.BytesRead, CleanerOff: n.CleanerOff}
	for _, p := range g.partitions {
		if p.mayLag && p.state != nil && p.state.Leader != n.ID && slices.Contains(q.Asked, p.state.Leader) &&
			!p.hasLocalProblem() {
			continue
		}
		r := describedReplica{p.TopicPartition, p.Profile, p.dir, p.mayLag, p.cleanedTo, "", p.repairFailure,
			p.awaitedSpace, p.expiryDelayed}
		if p.uncleanable != nil {
			r.Uncleanable = p.uncleanable.Error()
		}
		response.Replicas = append(response.Replicas, r)
		response.Configs[p.Topic] = p.config
	}
	for _, l := range g.leftovers {
		response.Leftovers = append(response.Leftovers, describedLeftover{l.Location, l.bytes, l.renamedMs, l.topicID})
	}
	return response
}

// hasLocalProblem reports whether a replica has a problem that other replicas may not have.
func (p *partition) hasLocalProblem() bool {
	return p.CorruptAt >= 0 || p.CutFiles > 0 || p.awaitedSpace > 0 || len(p.MissingIndexes) > 0 || p.uncleanable != nil
}

func (n Node) candidates() (all []unreadPartition) {
	uncleanable := map[kafka.TopicPartition]error{}
	for _, u := range n.Dirs.Cleaner().Uncleanable() {
		uncleanable[u.Name] = u.Reason
	}
	for _, p := range n.Replicas.Partitions() {
		log, err := p.Log()
		if err != nil || log == nil { // the cluster survey already reports the error
			continue
		}
		target := target.Target{Dir: log.Dir(), LogDir: filepath.Dir(log.Dir()), Topic: p.Topic, Partition: p.ID}
		all = append(all, unreadPartition{Target: target, log: log, known: partition{config: log.Config(),
			mayLag: p.State().Leader != n.ID || n.ReadOnly, uncleanable: uncleanable[p.Name()],
			repairFailure: p.RepairFailure(), awaitedSpace: log.Space().Awaited(),
			expiryDelayed: n.Dirs.Cleaner().ExpiryDelayed(p.Name())}})
	}
	return all
}

// describeTransactions returns the coordinator's state for the given producers. It ignores errors, because the rules
// also work without that state.
func (n Node) describeTransactions(ctx context.Context, producers []int64) (all []describedTransaction) {
	filter := txn.Filter{ProducerIDs: producers, MinDurationMs: -1}
	listed, _ := survey.Await(ctx, func(done func([]txn.Listed, error)) { n.Transactions.List(filter, done) })
	for _, l := range listed {
		d, err := survey.Await(ctx, func(done func(txn.Description, error)) { n.Transactions.Describe(l.ID, done) })
		if err == nil {
			all = append(all, describedTransaction{l.ID, l.ProducerID, d.StartMs, d.State, int64(d.TimeoutMs)})
		}
	}
	return all
}
