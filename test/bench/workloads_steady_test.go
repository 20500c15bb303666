//go:build linux && (oracle || long)

package bench

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"tidemark/record"
)

// variants is the number of different batches in a load. With only one, the processor would learn a codec's branches.
const variants = 16

// saturated is the experiment of n producers that send as fast as the broker responds.
func (h *headline) saturated(t traffic, n int, bound func() figures) experiment {
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		producers := h.producers(r, t, n)
		return r.each(ctx, m, n, func(ctx context.Context, i int, w *wire) error {
			return producers[i].saturate(ctx, w, m, math.MaxInt)
		})
	}, bound)
}

func (h *headline) fsyncOne() experiment {
	const producers = 32
	t := traffic{h.newTopic(1, "flush.messages", "1"), h.orders(variants, 16<<10, record.None), 1}
	return h.saturated(t, producers, func() figures { return h.fsyncBound(t, producers) })
}

func (h *headline) fsyncMany() experiment {
	const producers = 12
	t := traffic{h.newTopic(99, "flush.messages", "1"), h.orders(variants, 1000, record.None), 20}
	return h.saturated(t, producers, func() figures { return h.fsyncBound(t, producers) })
}

func (h *headline) recompress() experiment {
	t := traffic{h.newTopic(4, "compression.type", "zstd"), h.orders(variants, 256<<10, record.LZ4), 1}
	return h.saturated(t, 4, func() figures { return figures{cpuEach: h.codecMicros(t.batches, record.Zstd, 1)} })
}

func (h *headline) largeGzip() experiment {
	return h.compressed(h.orders(variants, 256<<10, record.Gzip))
}

// compressed is the experiment of four producers whose batches the broker validates and stores unchanged.
func (h *headline) compressed(batches []record.Batch) experiment {
	t := traffic{h.newTopic(4), batches, 1}
	return h.saturated(t, 4, func() figures { return figures{cpuEach: h.codecMicros(t.batches, record.None, 0)} })
}

func (h *headline) fairness() experiment {
	const busyClients = 4
	busy := traffic{h.newTopic(busyClients), h.orders(variants, 16<<10, record.Zstd), 1}
	quiet := traffic{h.newTopic(1), h.orders(variants, orderBytes, record.None), 1}
	undo, err := apart(0, h.rigs...)
	h.check(err)
	h.cleanups = append(h.cleanups, func() { h.check(undo()) })
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		producers := append(h.producers(r, busy, busyClients), h.producers(r, quiet, 1)...)
		return r.each(ctx, m, len(producers), func(ctx context.Context, i int, w *wire) error {
			if i < busyClients {
				return producers[i].saturate(ctx, w, m, math.MaxInt)
			}
			var own meter // its batches do not count as throughput
			defer func() { m.took(own.latencies) }()
			return producers[i].pace(ctx, w, &own, 5*time.Millisecond)
		})
	}, nil)
}

// groups returns the names of n groups whose coordinators are ready.
func (h *headline) groups(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("group-", i))
		for _, r := range h.rigs {
			awaitCoordinator(h.b, r.addr, names[i])
		}
	}
	return names
}

func (h *headline) fanOut() experiment {
	const (
		partitions, writers, perRequest, members, batchesPerSecond = 100, 16, 20, 4, 8000
		interval                                                   = time.Second * writers * perRequest / batchesPerSecond
		assigned                                                   = partitions / members
	)
	t, groups := traffic{h.newTopic(partitions), h.orders(variants, 1000, record.None), perRequest}, h.groups(3)
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		producers, ends := h.producers(r, t, writers), h.ends(r, t.to)
		return r.each(ctx, m, writers+len(groups)*members, func(ctx context.Context, i int, w *wire) error {
			if i < writers {
				pause(ctx, interval*time.Duration(i)/writers)
				return producers[i].pace(ctx, w, m, interval)
			}
			group, first := groups[(i-writers)/members], (i-writers)%members*assigned
			return newConsumer(t.to.topic, int32(first), ends[first:][:assigned]).follow(ctx, w, t.to, group)
		})
	}, nil)
}

func (h *headline) latency(recordsPerSecond int) experiment {
	records := recordsPerSecond / int(time.Second/beat)
	d, batches := h.newTopic(1), h.orders(variants, records*orderBytes, record.None)
	run := func(r *rig, length time.Duration) figures {
		t := timetable{topic: d.topic, first: h.ends(r, d)[0], beats: max(1, int64(length/beat)), records: records}
		var latencies []time.Duration
		var err error
		f := h.once(r, func() {
			t.start = time.Now().Add(50 * time.Millisecond) // time to connect
			latencies, err = t.run(h.ctx, r.addr, batches)
		})
		h.check(err)
		slices.Sort(latencies)
		f["p50Millis"], f[p99] = quantile(latencies, .5), quantile(latencies, .99)
		f[cpuEach] = f[cpuMillis] * 1000 / float64(len(latencies)*records)
		return f
	}
	return experiment{
		measure: func(r *rig) figures { return run(r, *timeFlag) },
		warmUp:  func(r *rig, length time.Duration) { run(r, length) },
	}
}

func (h *headline) offsetCommits() experiment {
	d, groups := h.newTopic(10), h.groups(64)
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		return r.each(ctx, m, len(groups), func(ctx context.Context, i int, w *wire) error {
			request := commitOffsets(groups[i], d.topic, int(d.partitions), 0)
			partitions := request.Topics[0].Partitions
			for ctx.Err() == nil {
				for p := range partitions {
					partitions[p].Offset++
				}
				if err := commit(w, request); err != nil {
					return err
				}
				m.did(1, 0)
			}
			return nil
		})
	}, nil)
}

func (h *headline) olderData(size, batchBytes int) experiment {
	d := h.newTopic(1, "retention.bytes", "-1")
	e := h.reread(d, h.fillAll(d, size, batchBytes), false)
	e.bound = func() figures { return figures{cpuPerGB: h.checksumSeconds(d) * 1e9 / float64(size / *shrinkFlag)} }
	return e
}

// reread is the experiment of a consumer that reads a partition repeatedly.
func (h *headline) reread(d data, ends []int64, compacted bool) experiment {
	old := time.Now().Add(3 * time.Second) // Tidemark does not verify the appends of the last two seconds
	return h.steady(func(ctx context.Context, r *rig, m *meter) error {
		if r.name != kafkaColumn {
			pause(ctx, time.Until(old))
		}
		return r.each(ctx, m, 1, func(ctx context.Context, _ int, w *wire) (err error) {
			for ctx.Err() == nil && err == nil {
				c := newConsumer(d.topic, 0, []int64{0})
				c.compacted = compacted
				err = c.readTo(w, ends, m)
			}
			return err
		})
	}, nil)
}
