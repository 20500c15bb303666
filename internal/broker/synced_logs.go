package broker

import (
	"slices"
	"sync/atomic"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// syncRecorder keeps the lists of synced logs in the log directories up to date; see logdir.Manager.RecordSyncedLogs.
type syncRecorder struct {
	dirs *disks
	// lastEpoch is the epoch of the broker's last registration before this run. It is set before the logs are loaded.
	lastEpoch int64
	applied   atomic.Pointer[func() *metadata.Image] // nil until start
	pending   atomic.Bool                            // recordSoon has scheduled a run that has not begun
}

// noteLastRun takes the epoch of the broker's last run from an image. Call it before the broker registers.
func (r *syncRecorder) noteLastRun(image *metadata.Image) {
	if self := image.Broker(r.dirs.base.config().NodeID); self != nil {
		r.lastEpoch = self.Epoch
	}
}

// start begins recording, once the logs are loaded. The periodic run finds the logs that have joined an ISR.
func (r *syncRecorder) start(applied func() *metadata.Image, interval time.Duration) {
	r.applied.Store(&applied)
	r.dirs.base.scheduler.Every(0, interval, r.record)
}

func (r *syncRecorder) recordSoon() {
	if r.applied.Load() != nil && r.pending.CompareAndSwap(false, true) {
		r.dirs.base.scheduler.Background(func() {
			r.pending.Store(false)
			r.record()
		})
	}
}

func (r *syncRecorder) record() {
	image := (*r.applied.Load())()
	id := r.dirs.base.config().NodeID
	self := image.Broker(id)
	if self == nil || self.Epoch == r.lastEpoch { // until it has registered again, a crashed broker can still be in an ISR
		return
	}
	r.dirs.Logs().RecordSyncedLogs(self.Epoch, func(tp kafka.TopicPartition) bool {
		topic := image.Topic(tp.Topic)
		if topic == nil {
			return false
		}
		p := topic.Partition(tp.Partition)
		return p != nil && p.Leader != metadata.NoLeader && slices.Contains(p.ISR, id)
	})
}
