package wire

// Varlong takes a zig-zag variable-length int64.
func (r *Reader) Varlong() int64 {
	if r.err != nil {
		return 0
	}
	v, n := Varlong(r.b[r.pos:])
	if !r.took(n) {
		return 0
	}
	return v
}

// Uvarlong takes an unsigned variable-length integer of up to 64 bits.
func (r *Reader) Uvarlong() uint64 {
	if r.err != nil {
		return 0
	}
	v, n := Uvarlong(r.b[r.pos:])
	if !r.took(n) {
		return 0
	}
	return v
}

// VarintBytes takes the byte field of a record: varint length, negative for
// nil.
func (r *Reader) VarintBytes() []byte { return r.bytesOrNil(max(int(r.Varint()), -1)) }

// Varint takes a zig-zag variable-length int32.
func (r *Reader) Varint() int32 {
	u := r.Uvarint()
	return int32(u>>1) ^ -int32(u&1)
}
