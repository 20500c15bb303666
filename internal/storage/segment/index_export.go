package segment

import "cmp"

// IndexFiles holds the bytes of a segment's indexes. Txns is empty if there is no such file.
type IndexFiles struct {
	Offsets, Times, Txns []byte
}

// IndexFiles reads the indexes of an inactive segment, all from the same set.
func (s *Segment) IndexFiles() (files IndexFiles, err error) {
	_, err = s.useIndexes(func(f *fileSet) error {
		if !f.stored(HasTxn) {
			return errUnstored
		}
		var errs [3]error
		files.Offsets, errs[0] = f.offsets.Bytes()
		files.Times, errs[1] = f.times.Bytes()
		files.Txns, errs[2] = f.txns.Bytes()
		return cmp.Or(errs[:]...)
	})
	return files, err
}
