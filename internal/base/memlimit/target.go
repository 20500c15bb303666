package memlimit

// SetTarget makes the garbage collector keep the process below a size if it can. Unlike a [Limit], it rejects nothing.
func SetTarget(heap Heap, bytes int64) { heap.SetSoftLimit(bytes / 100 * int64(softLimit)) }
