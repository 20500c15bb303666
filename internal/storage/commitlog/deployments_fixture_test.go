package commitlog

import (
	"testing"

	"tidemark/test/harness/must"
)

// A deployment is one way in which the product opens a log. Each writes different files, so the syncs of one can hide
// that another lacks a sync. A replica syncs its directory for the manifest, for example.
type deployment struct {
	name             string
	replicated, sole bool
}

var deployments = []deployment{{"library", false, false}, {"single node", false, true}, {"replica", true, false}}

func eachDeployment(t *testing.T, test func(*testing.T, deployment)) {
	for _, d := range deployments {
		t.Run(d.name, func(t *testing.T) { test(t, d) })
	}
}

// apply takes effect when the log is opened.
func (d deployment) apply(w *testLog) *testLog {
	w.replicated, w.sole = d.replicated, d.sole
	return w
}

// opened is like newReplica.
func (d deployment) opened(t *testing.T, end int64) *replicaLog {
	r := (&replicaLog{testLog: d.apply(newTestLog(t, smallConfig())), leader: leaderBatch}).clone(t).opened()
	must.Succeed(t, r.fetchTo(end))
	return r
}

// stopped is like stoppedReplica.
func (d deployment) stopped(t *testing.T) *replicaLog {
	r := d.opened(t, 15)
	must.Succeed(t, r.close())
	return r
}
