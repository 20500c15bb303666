package admin

import (
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/serve/incident"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Node holds what the web UI and /why read. Only Listeners, Tiers and StoredTransactionalIDs may be nil.
type Node struct {
	ID           int32
	FS           vfs.FS
	Dirs         *logdir.Manager
	IndexCache   *index.Cache
	Replicas     *replica.Manager
	Groups       *coordinator.Groups
	Transactions *coordinator.Transactions
	Image        func() *metadata.Image
	Incidents    func() []incident.Incident
	Listeners    func() survey.ListenerState
	CleanerOff   func() bool
	Settings     func() *config.Node
	Setup        survey.Setup
	Tiers        *survey.TieredStorage

	// ReadOnly means that the logs never change: nothing is appended, deleted or compacted.
	ReadOnly bool
	// GroupsElsewhere means that other nodes coordinate groups too, so Groups does not know all of them.
	GroupsElsewhere bool
	// Standby is set if the node only replicates, and its groups are separate from the cluster's.
	Standby bool
	// StoredTransactionalIDs reads the mapping from producer ids to transactional ids from disk. If set, it is called for
	// each lookup instead of Transactions. It is for logs that have no running transaction coordinator.
	StoredTransactionalIDs func() map[int64]string
}
