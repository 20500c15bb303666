package logview

// LastRecord describes the last data batch of a producer.
type LastRecord struct {
	Offset int64 // last offset of the batch, or -1 if there is none
	Epoch  int16 // producer epoch
}

// ExpiryBounds says where compaction may have removed expired tombstones and transaction markers from a log. At or
// above both offsets, it has removed only superseded and aborted records, which no replica needs.
type ExpiryBounds struct {
	Expired int64 // a tombstone or marker just below this offset has expired
	Unknown int64 // what has expired below this offset is not known
}
