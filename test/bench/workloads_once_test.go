//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"tidemark/record"
	"tidemark/test/harness/proc"
)

func (h *headline) compaction() experiment {
	const batchBytes = 46 * orderBytes // 16 KiB, with an even number of records
	batches := h.orders(max(1, (128<<20)/batchBytes / *shrinkFlag), batchBytes, record.Zstd)
	return experiment{
		measure: func(r *rig) figures { return h.compact(r, batches) },
		warmUp: func(r *rig, length time.Duration) {
			for began := time.Now(); time.Since(began) < length; {
				h.compact(r, batches)
			}
		},
		bound: func() figures {
			return figures{cpuMillis: h.codecMicros(batches, record.Zstd, .5) * float64(len(batches)) / 1000}
		},
	}
}

// compact measures one compaction, and checks that it removed half of the records.
func (h *headline) compact(r *rig, batches []record.Batch) figures {
	d := data{topic: h.topicName(), partitions: 1, configs: with(kept, "segment.ms", fmt.Sprint(10*minute))}
	h.check(r.prepare(h.ctx, d))
	ends, f := h.fillAndCompact(r, d, batches)
	w := dial(h.b, r.addr)
	defer w.conn.Close()
	c := newConsumer(d.topic, 0, []int64{0})
	h.check(c.readTo(w, ends, &meter{}))
	if want := int(ends[0]/2 + 1); c.records != want {
		h.b.Fatalf("%s has %d records after compaction, want %d", r.name, c.records, want)
	}
	h.check(deleteTopic(h.ctx, r.addr, d.topic))
	return f
}

// fillAndCompact writes a segment, and measures from enabling compaction until the cleaner has replaced the segment.
// It also returns the end offset. The topic's segment.ms must be less than 20 minutes.
func (h *headline) fillAndCompact(r *rig, d data, batches []record.Batch) ([]int64, figures) {
	ends := h.fill(r, traffic{d, batches, 1}, len(batches))
	w := dial(h.b, r.addr)
	defer w.conn.Close()
	last := h.orders(1, orderBytes, record.None)[0]
	moveTo(last, 1, time.Now().UnixMilli()+20*minute) // rolls the segment
	h.check(w.appendOne(d.topic, last))
	ends[0]++
	segment := firstSegment(r.dir, d.topic, 0)
	before, err := os.Stat(segment)
	h.check(errors.Join(err, syncAll(r.dir)))
	f := h.once(r, func() {
		alter(h.b, w, d.topic, "cleanup.policy", "compact")
		ctx, cancel := context.WithTimeoutCause(h.ctx, ioTimeout, fmt.Errorf("%s did not compact %s", r.name, segment))
		defer cancel()
		// Polling the file costs the broker nothing.
		for now := before; err != nil || now.Size() == before.Size(); now, err = os.Stat(segment) {
			pause(ctx, 10*time.Millisecond)
			h.check(context.Cause(ctx))
		}
	})
	pause(h.ctx, 100*time.Millisecond) // readers may switch to the new segment after its rename
	return ends, f
}

// firstLookUp gives the brokers the same log under a new name in each round. Tidemark needs a restart to open it, so a
// separate process with default settings takes its turns.
func (h *headline) firstLookUp() experiment {
	write := func(size int) *shapedLog {
		l, err := writeShaped(filepath.Join(h.dir, h.topicName()), shape{name: "late batches", skew: late}, int64(size))
		h.check(err)
		h.cleanups = append(h.cleanups, func() { h.check(os.RemoveAll(l.dir)) })
		return l
	}
	large := sync.OnceValue(func() *shapedLog { return write((1 << 30) / *shrinkFlag) })
	own := h.newHost(tidemarkAt("Tidemark", proc.Tidemark(h.b), nil))
	kafka := h.rigs[0]
	hosts := map[string]*host{"Tidemark": own,
		"Kafka": {contender: h.both[0], dir: kafka.dir, addr: kafka.addr, process: kafka.process, adopts: true}}
	if *baselineFlag != "" {
		hosts[baselineName] = h.newHost(tidemarkAt(baselineName, *baselineFlag, nil))
	}
	return experiment{
		measure: func(r *rig) figures {
			a := h.serve(hosts[r.name], large())
			pause(h.ctx, 500*time.Millisecond) // opening the log must not count
			h.check(a.hasWholeLog(a.wire))     // nor must accepting the connection
			f := h.once(&rig{name: r.name, process: a.host.process}, func() { h.check(a.ask(firstAsked)) })
			h.withdraw(a)
			return f
		},
		warmUp: func(r *rig, length time.Duration) {
			a := h.serve(hosts[r.name], write(1<<20))
			h.check(a.askFor(h.ctx, length/2))
			h.withdraw(a)
		},
	}
}

// newHost starts a broker that runs until the workload ends.
func (h *headline) newHost(c contender) *host {
	started := &host{contender: c, dir: filepath.Join(h.dir, h.topicName())}
	started.process, started.addr = started.onFreePort(h.b, started.dir)
	h.cleanups = append(h.cleanups, func() { started.process.Kill(h.b) })
	return started
}

func (h *headline) contenderOf(r *rig) contender { return h.both[slices.Index(h.rigs, r)] }

// restart shuts a broker down cleanly, and returns the figures of its startup.
func (h *headline) restart(r *rig) figures {
	r.process.Stop(h.b)
	p, addr, f, err := h.startOnce(h.contenderOf(r), r.dir)
	h.check(err)
	r.process, r.addr = p, addr
	return f
}

func (h *headline) startup() experiment {
	return experiment{measure: func(r *rig) figures {
		f := h.restart(r)
		pause(h.ctx, time.Second)
		h.check(f.noteMemory(r.process.PID()))
		return f
	}}
}

func (h *headline) firstFetch() experiment {
	const readUncommitted, readCommitted = 0, 1
	many, one := data{topic: "many", partitions: 50, configs: kept}, data{topic: "one", partitions: 1, configs: kept}
	manyEnds, oneEnd := h.fillAll(many, 1e9, 4<<10), h.fillAll(one, 1e9, 4<<10)
	fetchLast := func(r *rig, topic string, ends []int64, isolation int8) (f figures, receivedMB float64) {
		var last []int64
		for _, end := range ends {
			last = append(last, end-1)
		}
		c, w := newConsumer(topic, 0, last), dial(h.b, r.addr)
		defer w.conn.Close()
		c.request.IsolationLevel = isolation
		f = h.once(r, func() { h.check(c.readTo(w, ends, &meter{})) })
		return f, float64(c.bytes) / 1e6
	}
	received := figures{}
	return experiment{measure: func(r *rig) figures {
		h.restart(r)
		h.ends(r, many)
		h.ends(r, one)
		// The JVM reads classes during its first fetches, which must not count.
		fetchLast(r, startTopic, []int64{1}, readUncommitted)
		fetchLast(r, startTopic, []int64{1}, readCommitted)
		var f, committed figures
		f, received[readMB] = fetchLast(r, many.topic, manyEnds, readUncommitted)
		committed, received[committedReadMB] = fetchLast(r, one.topic, oneEnd, readCommitted)
		f[committedReadMB] = committed[readMB]
		return f
	}, bound: func() figures { return received }}
}

func (h *headline) recovery() experiment {
	d := data{topic: "unflushed", partitions: 50, configs: kept}
	want := h.fillAll(d, 3.1e9, 4<<10)
	for _, r := range h.rigs {
		r.process.Kill(h.b)
	}
	return experiment{measure: func(r *rig) figures {
		forgetRecoveryPoints(h.b, r.dir) // so that no round profits from the previous one
		partitions := filepath.Join(r.dir, d.topic+"-*")
		h.check(errors.Join(removeOwnFiles(partitions), removeMatching(filepath.Join(partitions, "*.snapshot"))))
		r.process, r.addr = h.contenderOf(r).onFreePort(h.b, r.dir)
		defer r.process.Kill(h.b)
		defer h.profile(r)()
		h.check(untilProduced(h.ctx, r.addr, startTopic))
		if got := h.ends(r, d); !slices.Equal(got, want) {
			h.b.Fatalf("%s recovered up to offsets %v, want %v", r.name, got, want)
		}
		cpu, err := cpuTime(r.process.PID())
		f := figures{cpuMillis: cpu.Seconds() * 1000}
		h.check(errors.Join(err, f.noteMemory(r.process.PID())))
		return f
	}, bound: func() figures { return figures{cpuMillis: h.checksumSeconds(d) * 1000} }}
}
