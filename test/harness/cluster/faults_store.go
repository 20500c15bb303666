package cluster

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/base/lists"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
)

// storeFault is the behavior of object storage during a node's fault and its recovery.
type storeFault struct {
	name string
	s3test.Fault
}

var storeFaults = []storeFault{
	{"hangs", s3test.Fault{Hang: true}},
	{"throttles", s3test.Fault{Fail: true}},
	{"cuts bodies", s3test.Fault{Cut: true}},
	{"stalls in bodies", s3test.Fault{Stall: true}},
	{"loses responses", s3test.Fault{LoseResponse: true}},
	{"is slow", s3test.Fault{Delay: 600 * time.Millisecond}},
	{"holds manifests", s3test.Fault{Ops: []bucket.Op{bucket.OpPut}, Key: ".rsm-manifest", Hang: true}},
	{name: "works"},
}

// breakStore begins the next fault of the store, if it can fail. All faults are equally frequent.
func (s *injection) breakStore() {
	if s.remote == nil || s.Cluster.hasJavaBrokers() {
		return
	}
	if len(s.storeFaults) == 0 {
		for _, i := range s.rng.Perm(len(storeFaults)) {
			s.storeFaults = append(s.storeFaults, storeFaults[i])
		}
	}
	s.setStore(s.storeFaults[0])
	s.storeFaults = s.storeFaults[1:]
	s.Cluster.Logf(s.t, "the store %s", s.store.name)
	s.Counts["store "+s.store.name]++
}

func (s *injection) setStore(f storeFault) {
	s.store = f
	if s.remote != nil {
		s.Cluster.Store.Set(f.Fault)
	}
}

// healStore ends the object storage fault, after giving a restarted replica time to run into it.
func (s *injection) healStore() {
	if s.store.name != "" {
		time.Sleep(500 * time.Millisecond * s.Cluster.slowdown)
		s.setStore(storeFault{})
	}
}

// healStoreIfNeededBy ends the object storage fault if a reassignment of the tiered topic would wait for a replica
// outside the ISR, because that replica may need remote segments to catch up.
func (s *injection) healStoreIfNeededBy(target [][]int32) {
	waits := func(p Partition) bool { return len(lists.Without(target[p.Partition], p.ISR)) > 0 }
	if s.remote != nil && slices.ContainsFunc(s.Cluster.Partitions(s.t, s.remote.Topic), waits) {
		s.Cluster.Logf(s.t, "the store works again, because a replica has to catch up")
		s.healStore()
	}
}

// awaitBucketCheck waits until a broker with a new disk has compared its tiered logs with the bucket. Before that, it
// would reject writes as a leader if object storage failed again.
func (s *injection) awaitBucketCheck() {
	n := s.node
	if s.remote == nil || !isGoBroker(n) || len(n.Glob(n.Dir()+"/"+s.remote.Topic+"-[0-9]")) == 0 {
		return
	}
	Retry(s.t, "the bucket check of "+n.String(), func(context.Context) error {
		return tiertest.BucketChecked(n.FS, n.Dir())
	})
}

// awaitTieredWrites checks that the tiered topic accepts records while object storage fails. That needs two other
// replicas in sync, because a lagging replica may need remote segments.
func (s *injection) awaitTieredWrites() {
	if s.remote == nil {
		return
	}
	lacking := func(p Partition) bool {
		return len(slices.DeleteFunc(p.ISR, func(id int32) bool { return id == s.node.ID })) < 2
	}
	if s.Cluster.CanFailOver(s.t, s.remote.Topic, s.node) &&
		!slices.ContainsFunc(s.Cluster.Partitions(s.t, s.remote.Topic), lacking) {
		s.remote.AwaitWrites(s.t)
	}
}
