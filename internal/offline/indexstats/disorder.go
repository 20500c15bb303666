package indexstats

import (
	"fmt"

	"tidemark/internal/human"
	"tidemark/record"
)

// LateRun is a run of batches that are older than a record before them. The time index has no entry for them. Nodes
// exchange it as JSON.
type LateRun struct {
	After int64 // the offset of the newer record
	Bytes int64
	ByMs  int64 // the largest timestamp lag behind the newer record

	Producer string `json:",omitempty"` // of the newer record; see [ProducerOf]
	// InOrderBytes counts the batches that are late only because of the newer record.
	InOrderBytes int64 `json:",omitempty"`
}

// FollowsEarlyRecord reports whether the newer record is the outlier. Otherwise the run consists of late events or a
// backfill.
func (r LateRun) FollowsEarlyRecord() bool { return r.InOrderBytes > r.Bytes/2 }

// ProducerOf names the producer of a batch for a message.
func ProducerOf(h record.Header) string {
	if h.ProducerID < 0 {
		return "a producer without an id"
	}
	return fmt.Sprint("producer id ", h.ProducerID)
}

// RecordName names a record for a message. producer may be empty.
func RecordName(offset int64, producer string) string {
	if producer == "" {
		return fmt.Sprint("offset ", offset)
	}
	return fmt.Sprintf("offset %d (from %s)", offset, producer)
}

// AppendTimeAdvice must come last in any advice, and never applies to late events.
const AppendTimeAdvice = "As a last resort, message.timestamp.type=LogAppendTime gives all new records the broker's " +
	"time, but it destroys their event time, which stream processors use for their windows."

// Fix says what to do about a run that makes Kafka's lookups slow. The run may be empty if its cause is unknown.
func (r LateRun) Fix() string {
	const lateEvents = "Late events and backfills cause this, and their timestamps need no change. A lower " +
		"segment.bytes limits the scans in new segments."
	name := RecordName(r.After, r.Producer)
	switch {
	case r.Bytes == 0:
		return lateEvents
	case r.FollowsEarlyRecord():
		return fmt.Sprintf("The record at %s is up to %s ahead of the others. Correct that producer's clock, and lower "+
			"message.timestamp.after.max.ms below %d to reject such records. %s", name, human.FormatDuration(r.ByMs), r.ByMs,
			AppendTimeAdvice)
	}
	return fmt.Sprintf("%s If instead the record at %s is too new, correct that producer's clock, and lower "+
		"message.timestamp.after.max.ms to reject such records.", lateEvents, name)
}

// jitterMs is the disorder that concurrent producers cause with correct clocks.
const jitterMs = 10_000

// Disorder finds the largest [LateRun] in the batches of a segment.
type Disorder struct {
	Largest LateRun

	newest   record.Header // the batch with the largest timestamp
	run      LateRun       // after that batch
	usualMs  int64         // the largest timestamp without early records, or 0 if newest is not far ahead of it
	latestMs int64         // the largest timestamp in run
}

// Follow adds a batch to the current run if it is late.
func (d *Disorder) Follow(h record.Header) {
	by := d.newest.MaxTimestamp - h.MaxTimestamp
	if by <= jitterMs {
		return
	}
	if d.run.Bytes == 0 {
		d.run.Producer = ProducerOf(d.newest)
	}
	d.run.Bytes += int64(h.SizeBytes)
	d.run.ByMs = max(d.run.ByMs, by)
	d.latestMs = max(d.latestMs, h.MaxTimestamp)
	if d.usualMs > 0 && h.MaxTimestamp >= d.usualMs-jitterMs {
		d.run.InOrderBytes += int64(h.SizeBytes)
	}
	if d.run.Bytes > d.Largest.Bytes {
		d.Largest = d.run
	}
}

// Raise starts a new run if a batch has the largest timestamp so far. If that is a jump, it calls newestOffset to find
// the record with that timestamp.
func (d *Disorder) Raise(h record.Header, newestOffset func() int64) {
	if h.MaxTimestamp <= d.newest.MaxTimestamp {
		return
	}
	usualMs, after := d.newest.MaxTimestamp, h.LastOffset
	if d.run.FollowsEarlyRecord() {
		usualMs = d.latestMs
	}
	if h.MaxTimestamp-usualMs > jitterMs {
		after = newestOffset()
	} else {
		usualMs = 0
	}
	*d = Disorder{Largest: d.Largest, newest: h, run: LateRun{After: after}, usualMs: usualMs}
}
