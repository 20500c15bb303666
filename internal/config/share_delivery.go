package config

import (
	"strconv"
	"strings"
	"time"

	"tidemark/internal/java/javaduration"
)

// ShareDelivery holds the configs that control record delivery to a share group.
type ShareDelivery struct {
	LockMs        int32
	DeliveryLimit int32
	MaxInFlight   int32 // in records per partition
	Renew         bool
	ReadCommitted bool
	// A group without a stored offset starts at the log start offset if FromEarliest is set, FromAgo before the current
	// time if that is set, and otherwise at the end of the log.
	FromEarliest bool
	FromAgo      *time.Duration
	// DeadLetterTopic is "" if the group has none. CopyRecords copies the original key and value into each DLQ record.
	DeadLetterTopic string
	CopyRecords     bool
}

// ShareDelivery returns the configs of a group, using get to look up its overrides. Stored numbers are clamped to the
// broker's current bounds.
func (n *Node) ShareDelivery(get func(key string) (string, bool)) ShareDelivery {
	text := func(key string) string {
		value, _ := get(key)
		return Trim(value)
	}
	// number returns the group's override, clamped to the broker keys low and high, or else the broker key usual.
	number := func(key, usual, low, high string) int32 {
		if value := text(key); value != "" {
			if own, err := strconv.ParseInt(value, 10, 32); err == nil {
				return min(max(int32(own), n.int(low)), n.int(high))
			}
		}
		return n.int(usual)
	}
	const (
		own, usual, low, high   = "share.", "group.share.", "group.share.min.", "group.share.max."
		lock, attempts, records = "record.lock.duration.ms", "delivery.count.limit", "partition.max.record.locks"
	)
	reset := text("share.auto.offset.reset")
	return ShareDelivery{
		LockMs:        number(own+lock, usual+lock, low+lock, high+lock),
		DeliveryLimit: number(own+attempts, usual+attempts, low+attempts, high+attempts),
		MaxInFlight:   number(own+records, usual+records, low+records, high+records),
		Renew:         !strings.EqualFold(text("share.renew.acknowledge.enable"), "false"),
		ReadCommitted: text("share.isolation.level") == "read_committed",
		FromEarliest:  reset == "earliest",
		FromAgo:       resetDuration(reset),

		DeadLetterTopic: text(DeadLetterTopicKey),
		CopyRecords:     strings.EqualFold(text("errors.deadletterqueue.copy.record.enable"), "true"),
	}
}

// DeadLetterTopicKey is the group config for the name of a share group's dead-letter topic.
const DeadLetterTopicKey = "errors.deadletterqueue.topic.name"

// DeadLetterTopics holds a broker's rules for the dead-letter topics of share groups.
type DeadLetterTopics struct {
	Prefix string // required topic name prefix
	Create bool   // whether missing topics are created automatically
}

// DeadLetterTopics returns the rules that are in force.
func (n *Node) DeadLetterTopics() DeadLetterTopics {
	return DeadLetterTopics{Prefix: n.text("errors.deadletterqueue.topic.name.prefix"),
		Create: n.bool("errors.deadletterqueue.auto.create.topics.enable")}
}

// MaxShareSessions returns group.share.max.share.sessions.
func (n *Node) MaxShareSessions() int { return int(n.int("group.share.max.share.sessions")) }

// resetDuration returns the duration in a value such as by_duration:PT1H, or nil.
func resetDuration(value string) *time.Duration {
	if text, found := strings.CutPrefix(value, "by_duration:"); found {
		if d, ok := javaduration.Parse(text); ok && d >= 0 {
			return &d
		}
	}
	return nil
}
