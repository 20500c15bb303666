package protocol

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/wire"
)

// KeyFindRanges is the API that returns the offset ranges of partitions that may match a search. The client reads them
// with Fetch requests.
const KeyFindRanges = 10002

var findRangesAPI = api{key: KeyFindRanges, broker: true}

// SearchSoftware is the client software name (KIP-511) to which a broker advertises [KeyFindRanges]. All other clients
// see the same APIs as on Kafka.
const SearchSoftware = "tidemark-search"

// The limits of a [FindRangesRequest]. A broker treats a larger request as malformed.
const (
	MaxSearchPartitions = 1000
	MaxSearchKeys       = 64
	MaxSearchKeyBytes   = 1 << 20 // of all keys together
)

var errSearchTooLarge = fmt.Errorf("more than %d partitions, %d keys or %d bytes of keys", MaxSearchPartitions,
	MaxSearchKeys, MaxSearchKeyBytes)

// SearchKeysFit reports whether a request may carry these keys.
func SearchKeysFit(keys [][]byte) bool {
	total := 0
	for _, key := range keys {
		total += len(key)
	}
	return len(keys) <= MaxSearchKeys && total <= MaxSearchKeyBytes
}

// FindRangesRequest asks the leader of some partitions which offsets may have a record in a time range and with one of
// the keys. It implements kmsg.Request. The request and its response are flexible.
type FindRangesRequest struct {
	Version int16
	// TimeoutMs limits the wait for object storage. The broker's own limit applies if it is lower, or if this is 0.
	TimeoutMs int32
	// The time range in ms includes both ends. math.MinInt64 and math.MaxInt64 leave an end open.
	Earliest, Latest int64
	// Keys is empty if any key matches. It cannot select records without a key.
	Keys       [][]byte
	Partitions []FindRangesPartition
	// Scan asks the broker to look for the keys in segments without a key index too.
	Scan bool
	// SkipMarkers says that the client needs no control records.
	SkipMarkers bool
}

// FindRangesPartition is a partition to search.
type FindRangesPartition struct {
	Topic string
	// TopicID, unless zero, must be the id of Topic. It detects a topic that was deleted and created again.
	TopicID            kafka.UUID
	Partition          int32
	CurrentLeaderEpoch int32 // −1 skips the check
	// The search covers the offsets [FromOffset, ToOffset) that are below the high watermark.
	FromOffset, ToOffset int64
}

// OffsetRange is the offsets [From, To).
type OffsetRange struct {
	From, To int64
	// SizeBytes estimates the size of the batches in the range, for the byte limit of a fetch.
	SizeBytes int64
}

// FindRangesResponse is the response to a [FindRangesRequest]. It implements kmsg.Response.
type FindRangesResponse struct {
	Version    int16
	ThrottleMs int32
	Partitions []FindRangesResult // one for each partition of the request, in the same order
}

// FindRangesResult is the result for one partition.
type FindRangesResult struct {
	// ErrorCode is one that a fetch could get for the partition, or REQUEST_TIMED_OUT. If it is not 0, the
	// offsets are −1.
	ErrorCode                     int16
	LogStartOffset, HighWatermark int64
	// NextOffset is where the next request continues. No record between FromOffset and NextOffset matches unless it is in
	// Ranges, which are ascending and do not overlap. It equals FromOffset if the broker had no time left for the
	// partition, or if the high watermark is not above FromOffset.
	NextOffset int64
	Ranges     []OffsetRange
	// Segments counts the segments that were considered. KeyIndexes, Summaries and TimeIndexes count those that were
	// searched with that kind of index. WithoutKeyIndex counts those that may have one of the keys but have no usable
	// key index.
	Segments, KeyIndexes, Summaries, TimeIndexes, WithoutKeyIndex int32
	// IndexBytes and ScannedBytes are how much the broker read of indexes and of batches to find the ranges.
	IndexBytes, ScannedBytes int64
	// Remote says that some ranges may be in object storage, so the client should fetch them on several connections.
	Remote bool
	// CleanedTo is the offset below which compaction may have replaced records. It is set only for an empty search, and
	// only if the broker knows it.
	CleanedTo *int64
}

// The tagged fields of the request and of a result.
const (
	tagScan, tagSkipMarkers                  = 0, 1
	tagScannedBytes, tagRemote, tagCleanedTo = 0, 1, 2
)

// Key returns [KeyFindRanges].
func (*FindRangesRequest) Key() int16 { return KeyFindRanges }

// MaxVersion returns the highest version.
func (*FindRangesRequest) MaxVersion() int16 { return findRangesAPI.max }

// SetVersion sets the version.
func (q *FindRangesRequest) SetVersion(v int16) { q.Version = v }

// GetVersion returns the version.
func (q *FindRangesRequest) GetVersion() int16 { return q.Version }

// IsFlexible is true for all versions.
func (*FindRangesRequest) IsFlexible() bool { return true }

// Timeout implements kmsg.TimeoutRequest, so that a client waits long enough for the response.
func (q *FindRangesRequest) Timeout() int32 { return q.TimeoutMs }

// SetTimeout implements kmsg.TimeoutRequest.
func (q *FindRangesRequest) SetTimeout(ms int32) { q.TimeoutMs = ms }

// ResponseKind returns an empty response of the same version.
func (q *FindRangesRequest) ResponseKind() kmsg.Response {
	return &FindRangesResponse{Version: q.Version}
}

// AppendTo appends the encoded body.
func (q *FindRangesRequest) AppendTo(dst []byte) []byte {
	dst = wire.AppendInt32(dst, q.TimeoutMs)
	dst = wire.AppendInt64(wire.AppendInt64(dst, q.Earliest), q.Latest)
	dst = wire.AppendCompactArrayLen(dst, len(q.Keys))
	for _, key := range q.Keys {
		dst = append(wire.AppendCompactArrayLen(dst, len(key)), key...)
	}
	dst = wire.AppendCompactArrayLen(dst, len(q.Partitions))
	for _, p := range q.Partitions {
		dst = wire.AppendUUID(wire.AppendCompactString(dst, p.Topic), p.TopicID)
		dst = wire.AppendInt32(wire.AppendInt32(dst, p.Partition), p.CurrentLeaderEpoch)
		dst = wire.AppendTags(wire.AppendInt64(wire.AppendInt64(dst, p.FromOffset), p.ToOffset))
	}
	var tags []wire.Tag
	if q.Scan {
		tags = append(tags, wire.Tag{Tag: tagScan, Data: []byte{1}})
	}
	if q.SkipMarkers {
		tags = append(tags, wire.Tag{Tag: tagSkipMarkers, Data: []byte{1}})
	}
	return wire.AppendTags(dst, tags...)
}

// ReadFrom decodes a body, which the keys then alias. The error is a *MalformedError.
func (q *FindRangesRequest) ReadFrom(body []byte) error {
	r := newReader(body, true)
	*q = FindRangesRequest{Version: q.Version, TimeoutMs: r.Int32(), Earliest: r.Int64(), Latest: r.Int64()}
	// Reading one key more than the limit is enough to reject the request.
	for range min(r.array(1), MaxSearchKeys+1) {
		q.Keys = append(q.Keys, r.Raw(r.array(1)))
	}
	if !SearchKeysFit(q.Keys) {
		r.Fail(errSearchTooLarge)
	}
	n := r.array(1)
	if n > MaxSearchPartitions {
		r.Fail(errSearchTooLarge)
	}
	for ; n > 0 && r.ok(); n-- {
		q.Partitions = append(q.Partitions, FindRangesPartition{Topic: string(r.string()), TopicID: r.UUID(),
			Partition: r.Int32(), CurrentLeaderEpoch: r.Int32(), FromOffset: r.Int64(), ToOffset: r.Int64()})
		r.tags(nil)
	}
	r.tags(func(tag uint32, v *reader) bool {
		switch tag {
		case tagScan:
			q.Scan = v.Bool()
		case tagSkipMarkers:
			q.SkipMarkers = v.Bool()
		default:
			return false
		}
		return true
	})
	return r.malformed(KeyFindRanges, q.Version)
}

// Key returns [KeyFindRanges].
func (*FindRangesResponse) Key() int16 { return KeyFindRanges }

// MaxVersion returns the highest version.
func (*FindRangesResponse) MaxVersion() int16 { return findRangesAPI.max }

// SetVersion sets the version.
func (p *FindRangesResponse) SetVersion(v int16) { p.Version = v }

// GetVersion returns the version.
func (p *FindRangesResponse) GetVersion() int16 { return p.Version }

// IsFlexible is true for all versions.
func (*FindRangesResponse) IsFlexible() bool { return true }

// Throttle implements kmsg.ThrottleResponse. The client waits after it has received the response (KIP-219).
func (p *FindRangesResponse) Throttle() (ms int32, afterResponse bool) { return p.ThrottleMs, true }

// SetThrottle implements kmsg.SetThrottleResponse.
func (p *FindRangesResponse) SetThrottle(ms int32) { p.ThrottleMs = ms }

// RequestKind returns an empty request of the same version.
func (p *FindRangesResponse) RequestKind() kmsg.Request {
	return &FindRangesRequest{Version: p.Version}
}

// AppendTo appends the encoded body.
func (p *FindRangesResponse) AppendTo(dst []byte) []byte {
	dst = wire.AppendCompactArrayLen(wire.AppendInt32(dst, p.ThrottleMs), len(p.Partitions))
	for i := range p.Partitions {
		dst = p.Partitions[i].appendTo(dst)
	}
	return wire.AppendTags(dst)
}

func (p *FindRangesResult) appendTo(dst []byte) []byte {
	dst = wire.AppendInt16(dst, p.ErrorCode)
	dst = wire.AppendInt64(wire.AppendInt64(dst, p.LogStartOffset), p.HighWatermark)
	dst = wire.AppendInt32(wire.AppendInt64(dst, p.NextOffset), p.Segments)
	dst = wire.AppendInt32(wire.AppendInt32(dst, p.KeyIndexes), p.Summaries)
	dst = wire.AppendInt32(wire.AppendInt32(dst, p.TimeIndexes), p.WithoutKeyIndex)
	dst = wire.AppendCompactArrayLen(wire.AppendInt64(dst, p.IndexBytes), len(p.Ranges))
	for _, r := range p.Ranges {
		dst = wire.AppendInt64(wire.AppendInt64(dst, r.From), r.To)
		dst = wire.AppendTags(wire.AppendInt64(dst, r.SizeBytes))
	}
	var tags []wire.Tag
	if p.ScannedBytes != 0 {
		tags = append(tags, wire.Tag{Tag: tagScannedBytes, Data: wire.AppendInt64(nil, p.ScannedBytes)})
	}
	if p.Remote {
		tags = append(tags, wire.Tag{Tag: tagRemote, Data: []byte{1}})
	}
	if p.CleanedTo != nil {
		tags = append(tags, wire.Tag{Tag: tagCleanedTo, Data: wire.AppendInt64(nil, *p.CleanedTo)})
	}
	return wire.AppendTags(dst, tags...)
}

// ReadFrom decodes a body. The error is a *MalformedError.
func (p *FindRangesResponse) ReadFrom(body []byte) error {
	r := newReader(body, true)
	*p = FindRangesResponse{Version: p.Version, ThrottleMs: r.Int32()}
	for n := r.array(1); n > 0 && r.ok(); n-- {
		p.Partitions = append(p.Partitions, readFindRangesResult(&r))
	}
	r.tags(nil)
	return r.malformed(KeyFindRanges, p.Version)
}

func readFindRangesResult(r *reader) FindRangesResult {
	p := FindRangesResult{ErrorCode: r.Int16(), LogStartOffset: r.Int64(), HighWatermark: r.Int64(),
		NextOffset: r.Int64(), Segments: r.Int32(), KeyIndexes: r.Int32(), Summaries: r.Int32(), TimeIndexes: r.Int32(),
		WithoutKeyIndex: r.Int32(), IndexBytes: r.Int64()}
	for n := r.array(1); n > 0 && r.ok(); n-- {
		p.Ranges = append(p.Ranges, OffsetRange{From: r.Int64(), To: r.Int64(), SizeBytes: r.Int64()})
		r.tags(nil)
	}
	r.tags(func(tag uint32, v *reader) bool {
		switch tag {
		case tagScannedBytes:
			p.ScannedBytes = v.Int64()
		case tagRemote:
			p.Remote = v.Bool()
		case tagCleanedTo:
			p.CleanedTo = new(v.Int64())
		default:
			return false
		}
		return true
	})
	return p
}
