package scan

const (
	OrdinaryMemory  = ordinaryMemory
	ChunksPerWorker = chunksPerWorker
	PartBytes       = partBytes
)

var IgnoreStop = ignoreStop
