// Package targetconfig decides which configs a topic needs to accept old records unaltered, and to keep them. Every
// command that copies or restores records uses it. A command that creates the topic makes the changes itself. Any other
// refuses to write, and prints [Changes.Command].
package targetconfig

import (
	"fmt"
	"maps"
	"math"
	"time"

	"tidemark/internal/human"
)

const (
	policyKey, timeKey, sizeKey = "cleanup.policy", "retention.ms", "retention.bytes"
	timestampTypeKey            = "message.timestamp.type"
	// Kafka 4.0 removed the last of these limits.
	beforeKey, afterKey = "message.timestamp.before.max.ms", "message.timestamp.after.max.ms"
	differenceKey       = "message.timestamp.difference.max.ms"

	unlimited = "9223372036854775807"
)

// Topic is a topic that old records are written to.
type Topic struct {
	Configs Configs
	Source  Source
	Now     time.Time
	// WriteTime is how long the topic must go on accepting the records.
	WriteTime time.Duration
	// NewTimestamps is the user's consent to message.timestamp.type=LogAppendTime.
	NewTimestamps bool
	// AllowDeletion is the user's consent to whatever retention and compaction delete.
	AllowDeletion bool
	// HasRecords means that the topic has records of its own.
	HasRecords bool
	// GuessedRetention means that the real retention.ms is unknown, but is the same as in the source.
	GuessedRetention bool
}

// Source is the topic that the records come from. A log nearly always has some records that are past its retention,
// because only whole segments are deleted. The target may delete those that its source was about to delete. For a
// running source, [Overdue] finds out which those are.
type Source struct {
	// Configs is nil if they are unknown, or if no broker applies them, as in read-only mode.
	Configs Configs
	// StoppedAt is when a broker last applied them. It is zero if one still does.
	StoppedAt time.Time
}

// gracePeriod is the time that consumers get to read the records, and for which a stopped source counts as current.
const gracePeriod = time.Hour

// ToKeep returns the changes without which the topic would delete records before consumers have had time to read them.
// They must stay in effect until then.
func (t Topic) ToKeep(r Records) (changes Changes) {
	if t.AllowDeletion {
		return nil
	}
	// Without compaction, the retention limits start to apply to the records that the topic already has.
	exposesOwn := false
	if r.Compactable && t.compactsMore() {
		exposesOwn = t.HasRecords && !t.Configs.deletes()
		changes = append(changes, t.change(policyKey, "delete", "may remove older values that the source keeps"))
		t.Configs = maps.Clone(t.Configs)
		changes.ApplyTo(t.Configs)
	}
	changes = append(changes, t.delayCompaction(r)...)
	switch {
	case t.expires(r):
		age := human.FormatDuration(max(t.Now.UnixMilli()-t.expiresFrom(r), 0))
		changes = append(changes, t.lift(timeKey, "would delete records that are "+age+" old")...)
	case exposesOwn && t.Configs.Expires():
		changes = append(changes, t.lift(timeKey, "")...)
	}
	switch limited := t.Configs.retention(sizeKey) >= 0; {
	case t.keepsLess(sizeKey) && t.Configs.Below(sizeKey, r.PartitionBytes):
		changes = append(changes, t.lift(sizeKey, "would delete records of a larger partition")...)
	case r.Displaces && limited:
		changes = append(changes, t.lift(sizeKey, "would delete records that the topic already has")...)
	case exposesOwn && limited:
		changes = append(changes, t.lift(sizeKey, "")...)
	}
	return changes
}

// RoomBeside returns the bytes that retention.bytes leaves for the records that a partition already has, if it gets the
// added bytes. It returns false if their size does not matter. A busy topic is always at its limit, and deletes as much
// as any producer adds, so up to a tenth of the limit counts as ordinary traffic.
func (t Topic) RoomBeside(added int64) (bytes int64, limited bool) {
	limit := t.Configs.retention(sizeKey)
	return max(limit-added, 0), !t.AllowDeletion && limit >= 0 && added > limit/10
}

// ExpiresMs returns when the first record is past retention.ms, or the maximum if that never happens.
func (t Topic) ExpiresMs(r Records) int64 {
	limit, from := t.Configs.retention(timeKey), t.expiresFrom(r)
	if limit < 0 || !r.timed || t.replacesTimestamps() || from > math.MaxInt64-limit {
		return math.MaxInt64
	}
	return from + limit
}

// expiresFrom allows for compaction, which can remove the newer records that precede an old one.
func (t Topic) expiresFrom(r Records) int64 {
	if t.Configs.Compacts() {
		return r.oldestMs
	}
	return r.firstMs
}

func (t Topic) expires(r Records) bool {
	limit, nowMs := t.Configs.retention(timeKey), t.Now.UnixMilli()
	stopped := !t.Source.StoppedAt.IsZero()
	outdated := stopped && t.Now.Sub(t.Source.StoppedAt) > gracePeriod
	if t.GuessedRetention && outdated && limit >= 0 && r.timed {
		return true
	}
	if !t.expiresSoon(r) {
		return false
	}
	// A restore that leaves a partition empty is useless, whatever its source would have done.
	return t.keepsLess(timeKey) || r.ExpiresEarly || outdated || stopped && r.lastMs < nowMs-limit
}

func (t Topic) expiresSoon(r Records) bool { return t.ExpiresMs(r) < t.Now.UnixMilli()+t.graceMs() }

func (t Topic) graceMs() int64 {
	return min(t.Configs.retention(timeKey)/2, gracePeriod.Milliseconds())
}

// keepsLess reports whether the topic has a retention limit that the source may not have.
func (t Topic) keepsLess(key string) bool {
	own, source := t.Configs.retention(key), t.Source.Configs.retention(key)
	return own >= 0 && (source < 0 || own < source)
}

func (t Topic) replacesTimestamps() bool {
	return t.NewTimestamps && t.Configs[timestampTypeKey] == "LogAppendTime"
}

func (t Topic) change(key, value, harm string) Change {
	return Change{Key: key, Old: t.Configs[key], New: value, Harm: harm}
}

// lift turns a retention limit off. By default, the local limit of a tiered topic follows it, and the disk would fill
// up. Without uploads, however, brokers require that it does.
func (t Topic) lift(key, harm string) Changes {
	const follows = "-2"
	changes, local := Changes{t.change(key, "-1", harm)}, "local."+key
	switch uploads := !t.Configs.enabled("remote.log.copy.disable"); {
	case !t.Configs.enabled("remote.storage.enable"):
	case uploads && t.Configs[local] == follows:
		changes = append(changes, t.change(local, t.Configs[key], ""))
	case !uploads && t.Configs[local] != follows:
		changes = append(changes, t.change(local, follows, ""))
	}
	return changes
}

// ToAccept returns the changes without which the topic would reject or alter records. They can be undone as soon as the
// records are written. A command that writes files needs none.
func (t Topic) ToAccept(r Records) (changes Changes) {
	if t.Configs[timestampTypeKey] == "LogAppendTime" && !t.NewTimestamps {
		changes = append(changes, t.change(timestampTypeKey, "CreateTime", "would replace the timestamps"))
	}
	if r.timed && !t.replacesTimestamps() {
		before := t.Now.Add(t.WriteTime).UnixMilli() - r.oldestMs
		after := r.newestMs - t.earliestClockMs()
		for _, limit := range []struct {
			key    string
			needed int64
		}{{beforeKey, before}, {afterKey, after}, {differenceKey, max(before, after)}} {
			if t.Configs.Below(limit.key, limit.needed) {
				changes = append(changes, t.change(limit.key, unlimited, "would reject timestamps"))
			}
		}
	}
	for _, key := range []string{"max.message.bytes", "segment.bytes"} {
		if t.Configs.Below(key, r.RecordBytes) {
			changes = append(changes, t.change(key, fmt.Sprint(min(r.RecordBytes, math.MaxInt32)), "would reject a record"))
		}
	}
	if r.NullKeys && t.Configs.Compacts() { // they were written before the topic was compacted
		changes = append(changes, t.change(policyKey, "delete", "would reject records without a key"),
			t.change(timeKey, "-1", ""), t.change(sizeKey, "-1", ""))
	}
	return changes
}

// earliestClockMs allows for a broker whose clock is behind.
func (t Topic) earliestClockMs() int64 { return t.Now.Add(-time.Minute).UnixMilli() }

// Needs says which facts about the records can affect a plan, so that a command reads no more than it must. The sizes
// of single records and null keys are not among them, because a broker rejects such a record instead of losing it.
type Needs struct {
	First      bool // the timestamp of each partition's first record
	Timestamps bool // of all records
	Keys       bool // for [Records.Compactable]
	Tombstones bool
	// Bytes is the size up to which a partition must be measured, or -1.
	Bytes int64
	// AfterMs is the latest timestamp that the topic is sure to accept, or the maximum if it accepts any. If a record has
	// a later one, all timestamps are needed.
	AfterMs int64
}

// Needs is for a source that is running or unknown.
func (t Topic) Needs() Needs {
	n := Needs{Bytes: -1, AfterMs: math.MaxInt64}
	if !t.AllowDeletion {
		n = t.needsToKeep()
	}
	if t.replacesTimestamps() {
		n.First, n.Timestamps = false, false
		return n
	}
	n.Timestamps = n.Timestamps || t.Configs.Below(beforeKey, math.MaxInt64) ||
		t.Configs.Below(differenceKey, math.MaxInt64)
	if t.Configs.Below(afterKey, math.MaxInt64-t.Now.UnixMilli()) {
		n.AfterMs = t.earliestClockMs() + t.Configs.Number(afterKey)
	}
	return n
}

func (t Topic) needsToKeep() Needs {
	n := Needs{Keys: t.compactsMore() || t.compactsSooner(minLagKey) || t.compactsSooner(maxLagKey),
		Tombstones: t.dropsTombstones(), Bytes: -1, AfterMs: math.MaxInt64}
	if t.compactsMore() { // the limits apply once compaction is turned off
		t.Configs = maps.Clone(t.Configs)
		t.Configs[policyKey] += ",delete"
	}
	if t.keepsLess(sizeKey) || t.HasRecords {
		n.Bytes = t.Configs.retention(sizeKey)
	}
	n.First = t.Configs.Expires() || t.compactsSooner(maxLagKey)
	n.Timestamps = t.keepsLess(timeKey) && t.Configs.Compacts()
	return n
}
