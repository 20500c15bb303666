package broker

import (
	"log/slog"
	"sync/atomic"
	"time"

	"tidemark/internal/index"
	"tidemark/internal/server"
	"tidemark/vfs"
)

// The descriptors that the process may have (RLIMIT_NOFILE; Go raises the soft limit to the hard one) are parted
// between the broker itself, log files and connections. Log files can be closed and opened again, so they give way:
// connections may take all but a small share of the files, and further ones are closed at once.
const (
	// ownDescriptors are for what is neither: standard streams, locks, listeners, clients of the admin port, and files
	// and folders that are open for a moment.
	ownDescriptors = 64
	// pipeDescriptors is one part in so many, for pipes between files and sockets (package server).
	pipeDescriptors = 16
	mostPipes       = 64
	// leastFiles is the share of files that connections cannot take: one part in so many, at most mostLeastFiles.
	leastFiles     = 4
	mostLeastFiles = 256
	// mostFiles bounds the files that are kept open where tidemark.open.files is not set: each holds memory of the
	// kernel.
	mostFiles = 32 << 10
	// besidePartitions is how many descriptors there should be besides one for each partition. Kafka needs as many.
	besidePartitions = 150
)

// descriptors are those that the process may have.
type descriptors struct {
	limit  int
	wanted int // log files kept open as long as there is room
	log    *slog.Logger

	files       atomic.Pointer[index.FileCache] // nil before the configs are known
	connections atomic.Int64
	serving     atomic.Bool
	told        atomic.Int64 // when it was last logged that there are none, in seconds since 1970
}

// open makes the cache of log files. openFiles is tidemark.open.files, 0 when it is not set.
func (d *descriptors) open(fsys vfs.FS, openFiles int) *index.FileCache {
	if d.wanted = openFiles; openFiles == 0 {
		d.wanted = min(d.limit/2, mostFiles)
	}
	files := index.NewFileCache(fsys, d.filesBeside(0))
	d.files.Store(files)
	return files
}

// shared is what files and connections have together.
func (d *descriptors) shared() int {
	return max(d.limit-ownDescriptors-min(d.limit/pipeDescriptors, mostPipes), d.limit/2)
}

// mostConnections is how many connections there may be.
func (d *descriptors) mostConnections() int {
	return d.shared() - min(d.shared()/leastFiles, mostLeastFiles)
}

// filesBeside is how many log files may be open beside so many connections.
func (d *descriptors) filesBeside(connections int) int {
	return min(d.wanted, d.shared()-min(connections, d.mostConnections()))
}

// again is asked by the file system when there is no descriptor. It closes log files that are not in use, or waits
// until a descriptor is given back. Before the broker serves and after, when none will be, it does not wait for long.
func (d *descriptors) again(tries int) bool {
	if d.spare() {
		return true
	}
	now := time.Now().Unix()
	if last := d.told.Load(); now-last >= 10 && d.told.CompareAndSwap(last, now) {
		d.log.Warn("no file descriptor is left: waiting for one; raise the limit of open files (ulimit -n)",
			"limit", d.limit, "connections", d.connections.Load())
	}
	time.Sleep(time.Duration(min(tries, 100)) * time.Millisecond)
	return tries < 100 || d.serving.Load()
}

// spare closes some log files that are not in use, if there are any.
func (d *descriptors) spare() bool {
	files := d.files.Load()
	return files != nil && files.Spare(16) > 0
}

// check warns once of a limit that is too small for the partitions.
func (d *descriptors) check(partitions int) (warned bool) {
	need := partitions + besidePartitions
	if d.limit >= need {
		return false
	}
	d.log.Warn("the limit of open files is too small for the partitions: log files are closed and opened again all the "+
		"time; raise it (ulimit -n, LimitNOFILE= of systemd, --ulimit nofile= of docker)",
		"limit", d.limit, "needed", need, "partitions", partitions, "connections_at_most", d.mostConnections())
	return true
}

// watchDescriptors warns once, now or when partitions were added.
func (b *Broker) watchDescriptors() {
	if !b.fds.check(len(b.replicas.Partitions())) {
		b.scheduler.After(time.Minute, b.watchDescriptors)
	}
}

// countedConnections makes log files give way to connections.
type countedConnections struct {
	server.Metrics
	descriptors *descriptors
}

func (c countedConnections) ConnectionOpened(listener string) {
	c.descriptors.count(1)
	c.Metrics.ConnectionOpened(listener)
}

func (c countedConnections) ConnectionClosed(listener string, why server.CloseReason) {
	c.descriptors.count(-1)
	c.Metrics.ConnectionClosed(listener, why)
}

func (d *descriptors) count(n int64) {
	d.connections.Add(n)
	d.files.Load().SetLimit(d.filesBeside(int(d.connections.Load())))
}
