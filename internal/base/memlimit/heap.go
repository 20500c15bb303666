package memlimit

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// With a GOMEMLIMIT near the memory limit, or "off", the node can run out of memory before it rejects anything.

// Usage is the memory of a process, in bytes.
type Usage struct {
	// Live is what the last garbage collection found reachable, plus the goroutine stacks.
	Live int64
	// Used also includes newer objects, garbage and the runtime's overhead.
	Used int64
}

// Heap is the memory that a [Limit] applies to.
type Heap interface {
	Usage() Usage
	// Collect runs a garbage collection and waits for it.
	Collect()
	// SetSoftLimit makes the garbage collector keep the memory below a size if it can.
	SetSoftLimit(bytes int64)
	// ScaleMinimum lets a small heap grow to a size that suits the number of cores before it is collected. The argument
	// is the memory that the process may use.
	ScaleMinimum(limit int64)
	// ExplicitLimit returns the soft limit that the user has set, or 0.
	ExplicitLimit() int64
}

// Runtime is the [Heap] of this process.
type Runtime struct{}

// Usage implements [Heap].
func (Runtime) Usage() Usage {
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	live, stacks, total, free, released := value(0), value(1), value(2), value(3), value(4)
	return Usage{Live: live + stacks, Used: total - free - released}
}

// Collect implements [Heap].
func (Runtime) Collect() { runtime.GC() }

// SetSoftLimit implements [Heap]. GOMEMLIMIT takes precedence, even if it is "off".
func (Runtime) SetSoftLimit(bytes int64) {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(bytes)
	}
}

// ScaleMinimum implements [Heap]. GOGC takes precedence.
func (Runtime) ScaleMinimum(limit int64) {
	if os.Getenv("GOGC") == "" {
		processMinimum.setLimit(limit)
	}
}

// ExplicitLimit implements [Heap]. It returns math.MaxInt64 for GOMEMLIMIT=off.
func (Runtime) ExplicitLimit() int64 {
	if os.Getenv("GOMEMLIMIT") == "" {
		return 0
	}
	return debug.SetMemoryLimit(-1)
}
