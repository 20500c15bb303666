package rawlog

import (
	"errors"
	"io"
	"slices"
	"sort"
)

// CountEntries returns the number of entries before the padding of an index, given its [DataEnd]. It uses a binary
// search, because the padding of a copied file may not be a hole. Unlike [OpenIndex], it may therefore stop at zeros in
// the middle of a corrupt index.
func CountEntries(r io.ReaderAt, dataEnd, width int64) (n int64, err error) {
	entry := make([]byte, width)
	unused := func(i int) bool {
		read, readErr := r.ReadAt(entry, int64(i)*width)
		if readErr != nil && !errors.Is(readErr, io.EOF) { // a running broker may have trimmed the file
			err = readErr
		}
		return read < len(entry) || slices.Max(entry) == 0
	}
	count := int(dataEnd / width)
	if count > 0 && unused(count-1) {
		count = sort.Search(count-1, unused)
	}
	return int64(count), err
}
