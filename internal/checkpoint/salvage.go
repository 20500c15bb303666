package checkpoint

import (
	"errors"
	"maps"
	"math"
	"path/filepath"
	"strings"

	"tidemark/vfs"
)

// Salvage returns the entries of a malformed offset checkpoint that are still of use. end returns where the log of a
// partition ends, and false when that is not known.
//
// A line counts when it is whole; of two for the same partition the smaller offset does. A line that points behind the
// end of its log is wrong, and with a log start offset Kafka would begin the log again there. Recovery points are not
// taken over at all: without one all of a log is read after an unclean stop.
func Salvage(name string, data []byte, end func(TopicPartition) (int64, bool)) Offsets {
	out := make(Offsets)
	if filepath.Base(name) == RecoveryPointFile {
		return out
	}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		if len(fields) != 3 || !strings.HasSuffix(line, "\n") {
			continue
		}
		partition, err1 := parseInt(fields[1], 32)
		offset, err2 := parseInt(fields[2], 64)
		if err1 != nil || err2 != nil || partition < 0 || offset < 0 {
			continue
		}
		tp := TopicPartition{Topic: fields[0], Partition: int32(partition)}
		before, twice := out[tp]
		if !twice {
			before = math.MaxInt64
		}
		out[tp] = min(before, offset)
	}
	maps.DeleteFunc(out, func(tp TopicPartition, offset int64) bool {
		last, known := end(tp)
		return known && offset > last
	})
	return out
}

// MendOffsets is [ReadOffsets] for the owner of an offset checkpoint. A malformed file is set aside, and replaced by
// one with what [Salvage] returns; kept is its new name. On a full disk the file is written with the next change.
func MendOffsets(fsys vfs.FS, name string, end func(TopicPartition) (int64, bool)) (o Offsets, kept string, err error) {
	o, err = ReadOffsets(fsys, name)
	if !errors.As(err, new(*MalformedError)) {
		return o, "", err
	}
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, "", err
	}
	if kept, err = vfs.SetAside(fsys, name); err != nil {
		return nil, "", err
	}
	o = Salvage(name, data, end)
	if err := WriteOffsets(fsys, name, o); err != nil && !vfs.IsFull(err) {
		return nil, kept, err
	}
	return o, kept, nil
}
