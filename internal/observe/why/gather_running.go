package why

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/target"
	"tidemark/internal/serve/incident"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

// runningSampleBytes is how much of all logs together [Running] reads. The broker's scrub finds the other damage.
const runningSampleBytes = 64 << 20

// Node holds the parts of a running broker.
type Node struct {
	ID           int32
	FS           vfs.FS
	Now          time.Time
	Image        *metadata.Image
	Dirs         *logdir.Set
	Replicas     *replica.Manager
	Groups       *coordinator.Groups
	Transactions *coordinator.Transactions
	Incidents    []incident.Incident
	Memory       record.Memory // for decompression
	CleanerOff   bool
	ReadOnly     bool
	Quorum       *quorum.Status // nil unless the node is a controller of a cluster
}

// Running answers a question about a running broker. When ctx ends, the rest becomes a gap of the report. The error
// wraps [ErrNotFound].
func Running(ctx context.Context, n Node, q Question) (*Report, error) {
	g := &nodeGatherer{newGatherer(n.FS, q, n.Now), n}
	g.runningMs, g.image, g.incidents, g.memory = g.nowMs, n.Image, n.Incidents, n.Memory
	g.cleanerOff, g.readOnly, g.quorum = n.CleanerOff, n.ReadOnly, n.Quorum
	g.askGroups(ctx)
	g.selectGroups()
	for _, d := range n.Dirs.Directories() {
		if d.Err == nil {
			g.readLogDir(filepath.Clean(d.Path), !n.ReadOnly)
		}
	}
	candidates := g.candidates()
	g.findLeaderless()
	g.readPartitions(ctx, candidates, runningSampleBytes, func(int64) {})
	g.askTransactions(ctx)
	g.limitToNode()
	return g.report()
}

type nodeGatherer struct {
	*gatherer
	node Node
}

// await waits for the answer of a coordinator.
func await[T any](ctx context.Context, ask func(done func(T, error))) (T, error) {
	type answer struct {
		value T
		err   error
	}
	answers := make(chan answer, 1)
	ask(func(value T, err error) { answers <- answer{value, err} })
	select {
	case a := <-answers:
		return a.value, a.err
	case <-ctx.Done():
		return *new(T), ctx.Err()
	}
}

func (g *nodeGatherer) askGroups(ctx context.Context) {
	var err error
	if g.groups, err = await[[]group.Status](ctx, g.node.Groups.Statuses); err != nil {
		g.gap("some groups are missing: %v", err)
	}
	if g.readOnly { // stored members are long gone, and new ones cannot commit
		for i := range g.groups {
			g.groups[i].Members = nil
		}
	}
}

func (g *nodeGatherer) candidates() (all []candidate) {
	uncleanable := map[kafka.TopicPartition]error{}
	for _, u := range g.node.Dirs.Cleaner().Uncleanable() {
		uncleanable[u.Name] = u.Reason
	}
	for _, p := range g.node.Replicas.Partitions() {
		log, err := p.Log()
		if err != nil {
			g.noteOffline(p.Topic, p.ID, fmt.Sprintf("broker %d cannot use its log (%v)", g.node.ID, err),
				"Repair or mount the disk; the broker's log and /ready name the error.")
		}
		if err != nil || log == nil {
			continue
		}
		target := target.Target{Dir: log.Dir(), LogDir: filepath.Dir(log.Dir()), Topic: p.Topic, Partition: p.ID}
		all = append(all, candidate{Target: target, log: log, known: partition{config: log.Config(),
			mayLag: p.State().Leader != g.node.ID || g.readOnly, uncleanable: uncleanable[p.Name()],
			onlyTidemark: g.image.OnlyTidemarkServes(p.Name())}})
	}
	return all
}

func (g *nodeGatherer) findLeaderless() {
	if g.readOnly {
		return
	}
	for topic := range g.image.Topics() {
		for index, p := range topic.Partitions() {
			if p.Leader == metadata.NoLeader {
				g.noteOffline(topic.Name, index, fmt.Sprintf("none of its replicas on the brokers %v can lead", p.Replicas),
					"Start the broker that was last in sync and check its log directories; an unclean election with "+
						"kafka-leader-election may lose records.")
			}
		}
	}
}

// askTransactions ignores errors, because the rules can do without the coordinator, which may be another broker.
func (g *nodeGatherer) askTransactions(ctx context.Context) {
	filter := txn.Filter{ProducerIDs: g.openProducers(), MinDurationMs: -1}
	if len(filter.ProducerIDs) == 0 {
		return
	}
	listed, _ := await(ctx, func(done func([]txn.Listed, error)) { g.node.Transactions.List(filter, done) })
	for _, l := range listed {
		d, err := await(ctx, func(done func(txn.Description, error)) { g.node.Transactions.Describe(l.ID, done) })
		if err == nil {
			g.txns[l.ProducerID] = transaction{l.ID, d.State, d.StartMs}
		}
	}
}
