package tiers

import (
	"testing"

	"tidemark/internal/storage/tier/bucket"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/s3test"
)

// spawn runs the broker as a process of its own.
func (w *world) spawn() *proc.Process {
	w.t.Helper()
	args := []string{"--set", "tidemark.admin.listener="}
	for key, value := range w.props {
		args = append(args, "--set", key+"="+value)
	}
	p, addr := proc.Serve(w.t, w.dir, 0, args...)
	w.t.Cleanup(func() {
		if w.t.Failed() {
			w.t.Log(proc.Tail(p.Log(), 30))
		}
	})
	w.connect(addr, p.Log)
	return p
}

// steps lists the requests of a job in their order. A request that hangs marks the moment after the step before it, and
// the first one follows the record in the metadata topic. The catalog is written after the last record.
func steps(op bucket.Op, suffixes ...string) (faults []s3test.Fault) {
	for _, suffix := range suffixes {
		faults = append(faults, s3test.Fault{Ops: []bucket.Op{op}, Key: suffix, Hang: true})
	}
	// The last request takes effect, but the broker never learns of it.
	return append(faults, s3test.Fault{Ops: []bucket.Op{op}, Key: suffixes[len(suffixes)-1], LoseAnswer: true},
		s3test.Fault{Ops: []bucket.Op{bucket.OpPut}, Key: ".catalog", Hang: true})
}

func TestKillAfterEveryStep(t *testing.T) {
	w := newWorld(t)
	p := w.spawn()
	w.create()
	w.write(90)
	w.awaitCopies()
	interrupt := func(fault s3test.Fault, begin func()) {
		t.Logf("%+v", fault)
		w.server.Set(fault)
		begin()
		eventually.True(t, "the step", func() bool { return w.server.Hits() > 0 })
		p.Kill(t)
		w.server.Heal()
		p = w.spawn()
	}
	settle := func() {
		w.awaitCopies()
		w.awaitStore()
		w.check()
	}
	for _, fault := range steps(bucket.OpPut, ".log", ".indexes", ".rsm-manifest") {
		interrupt(fault, func() { w.write(4) })
		settle()
	}
	deletion := steps(bucket.OpDelete, ".rsm-manifest", ".log", ".indexes")
	for _, fault := range deletion {
		interrupt(fault, func() { w.deleteRecords(w.events.Start + 12) })
		w.deleteRecords(w.events.Start) // as in Kafka, a kill undoes what no checkpoint and no deleted segment shows
		settle()
	}
	for i, fault := range deletion[:len(deletion)-1] {
		interrupt(fault, func() {
			if i == 0 {
				w.DeleteTopic(t, topic)
			}
		})
	}
	w.awaitEmptyStore()
}
