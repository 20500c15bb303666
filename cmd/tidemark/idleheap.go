package main

import (
	"context"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Go collects garbage every two minutes even if the program is idle, and each time it marks the whole heap. With
// thousands of partitions, that would be most of an idle broker's work.
const (
	// idleAfter is the time without a collection after which the heap counts as idle.
	idleAfter = 105 * time.Second
	// smallestSparedHeap is the size below which a collection is too cheap to matter.
	smallestSparedHeap = 32 << 20
	// An idle heap is collected once its garbage exceeds its live bytes divided by idleGarbageShare.
	idleGarbageShare = 16
)

// spareIdleHeap suspends the runtime's periodic collections while the heap has little garbage. It looks at the heap
// after each period without a collection, and returns when ctx ends.
func spareIdleHeap(ctx context.Context, period time.Duration) {
	collected := make(chan struct{}, 1)
	signalCollections(ctx, collected)
	quiet := time.NewTimer(period)
	defer quiet.Stop()
	var periodic periodicCollections
	defer periodic.resume()
	for {
		select {
		case <-ctx.Done():
			return
		case <-collected:
			periodic.resume()
			quiet.Reset(period)
		case <-quiet.C:
			if heap := readHeap(); heap.live >= smallestSparedHeap && heap.garbage() <= heap.live/idleGarbageShare {
				periodic.suspend(heap)
				quiet.Reset(period)
			} else {
				periodic.resume()
			}
		}
	}
}

// signalCollections signals after each collection until ctx ends. It never blocks.
func signalCollections(ctx context.Context, collected chan<- struct{}) {
	// The object has a pointer, because the runtime packs small objects without one together.
	runtime.AddCleanup(new(*byte), func(collected chan<- struct{}) {
		if ctx.Err() != nil {
			return
		}
		signalCollections(ctx, collected)
		select {
		case collected <- struct{}{}:
		default:
		}
	}, collected)
}

// heapSizes holds the runtime's figures, in bytes.
type heapSizes struct {
	live     int64 // after the last collection
	objects  int64 // live ones and garbage
	goal     int64 // of objects, at the end of the next collection
	overhead int64 // memory that counts toward the runtime's limit but cannot take objects
}

func (h heapSizes) garbage() int64 { return h.objects - h.live }

func readHeap() heapSizes {
	read := func(name string) int64 {
		sample := []metrics.Sample{{Name: name + ":bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	const classes = "/memory/classes/"
	objects := read(classes + "heap/objects")
	return heapSizes{live: read("/gc/heap/live"), objects: objects, goal: read("/gc/heap/goal"),
		overhead: read(classes+"total") - objects - read(classes+"heap/free") - read(classes+"heap/released")}
}

// periodicCollections switches them off and on. The runtime omits them only with GOGC=off, so a memory limit stands in
// for GOGC meanwhile. It starts the next collection at about the same heap size if load returns.
type periodicCollections struct {
	suspended bool
	percent   int   // GOGC before the suspension
	limit     int64 // GOMEMLIMIT before the suspension
}

func (p *periodicCollections) suspend(heap heapSizes) {
	if p.suspended {
		return
	}
	p.suspended, p.limit = true, debug.SetMemoryLimit(-1) // a negative value only reads
	if heap.goal < p.limit-heap.overhead {
		debug.SetMemoryLimit(heap.goal + heap.overhead)
	}
	p.percent = debug.SetGCPercent(-1)
}

func (p *periodicCollections) resume() {
	if p.suspended {
		p.suspended = false
		debug.SetGCPercent(p.percent)
		debug.SetMemoryLimit(p.limit)
	}
}
