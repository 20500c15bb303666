package logdir

import (
	"fmt"

	"tidemark/internal/checkpoint"
)

// withoutDuplicates resolves partitions that are in two log directories. That happens when a disk comes back after its
// loss was accepted. If the cluster metadata names one of the directories, the other folder is renamed to -stray. Kafka
// refuses to start in this case.
func (s *Set) withoutDuplicates(folders []found) ([]found, error) {
	at := map[checkpoint.TopicPartition]int{} // index in single
	var single []found
	for _, f := range folders {
		i, twice := at[f.tp]
		if !twice || f.mark != "" {
			if f.mark == "" {
				at[f.tp] = len(single)
			}
			single = append(single, f)
			continue
		}
		used, other, known := s.choose(single[i], f)
		if !known {
			//nolint:staticcheck // Kafka's text
			return nil, fmt.Errorf("Duplicate log directories for %s are found in both %s and %s. It is likely "+
				"because log directory failure happened while broker was replacing current replica with future "+
				"replica. Recover broker from this failure by manually deleting one of the two directories for "+
				"this partition. It is recommended to delete the partition in the log directory that is known "+
				"to have failed recently.", f.tp, f.path(), single[i].path())
		}
		single[i] = used
		stray, err := s.strandReplaced(other, used.path())
		if err != nil {
			s.fail(other.dir, err)
			continue
		}
		single = append(single, stray)
	}
	return single, nil
}

// choose picks the folder that matches the cluster metadata. If both match equally, known is false.
func (s *Set) choose(a, b found) (used, other found, known bool) {
	forA, forB := s.assignmentOf(a), s.assignmentOf(b)
	inA := forA.Assigned && forA.Directory == a.dir.meta.DirectoryID
	inB := forB.Assigned && forB.Directory == b.dir.meta.DirectoryID
	switch {
	case forB.Assigned && !forA.Assigned, inB && !inA:
		return b, a, true
	case !forB.Assigned, inA && !inB:
		return a, b, true
	}
	return a, b, false
}

// assignmentOf returns the assignment of a folder that is not loaded yet.
func (s *Set) assignmentOf(f found) Assignment {
	a, err := s.assignment(f, s.assign)
	if err != nil { // loading the folder reports the error
		return s.assign(f.tp, [16]byte{})
	}
	return a
}
