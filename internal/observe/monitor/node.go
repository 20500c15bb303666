package monitor

import (
	"context"
	"strconv"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/storage/logdir"
	"tidemark/internal/storage/unread"
	"tidemark/record"
)

// Node reads metrics from the parts of a running broker. All exported fields are required.
type Node struct {
	Dirs          *logdir.Set
	Replicas      *replica.Manager
	Groups        *coordinator.Groups
	Memory        record.Memory // for decompression
	Clock         func() time.Time
	MaxTxnTimeout time.Duration // transaction.max.timeout.ms
	ID            int32
	// PartitionsElsewhere says that the groups also read partitions of which this node has no copy in sync.
	PartitionsElsewhere bool

	unread map[position]unread.Record // found by the previous scrape
}

// collect adds the node's samples to a page. When ctx ends, it stops waiting for the coordinator and reading logs.
// Calls must not overlap.
func (n *Node) collect(ctx context.Context, p *Page) {
	n.collectDirectories(p)
	groups, topics := p.Detail("group"), p.Detail("topic")
	groupTopics, partitions := p.Detail("group_topic"), p.Detail("partition")
	n.collectGroups(ctx, p, groups, groupTopics)
	n.collectTraffic(p, topics)
	n.collectPartitions(p, topics, partitions)
	n.collectReplication(p, partitions)
}

func (n *Node) collectDirectories(p *Page) {
	for _, d := range n.Dirs.Directories() {
		p.Add("tidemark_log_directory_offline", oneIf(d.Err != nil), d.Path)
		p.Add("tidemark_log_directory_cordoned", oneIf(d.Cordoned), d.Path)
		if d.Err != nil {
			continue
		}
		if total, usable, err := n.Dirs.Space(d.Path); err == nil && total >= 0 {
			p.Add("tidemark_log_directory_capacity_bytes", float64(total), d.Path)
			p.Add("tidemark_log_directory_free_bytes", float64(usable), d.Path)
		}
	}
	running, stopped := n.Dirs.Moves()
	p.Add("tidemark_partition_moves", float64(running), "running")
	p.Add("tidemark_partition_moves", float64(stopped), "stopped")
	uncleanable := p.Detail("uncleanable")
	for _, u := range n.Dirs.Cleaner().Uncleanable() {
		uncleanable.Add("tidemark_cleaner_uncleanable", 1, u.Name.Topic, strconv.Itoa(int(u.Name.Partition)), u.Dir,
			u.Reason.Error())
	}
}
