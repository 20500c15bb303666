package index

// Append adds an entry and writes it.
func (x *OffsetIndex) Append(offset, pos int64) error {
	if err := x.Buffer(offset, pos); err != nil {
		return err
	}
	return x.WriteBuffered()
}
