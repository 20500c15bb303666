package segment

// LargestOrModified returns the largest timestamp of a segment or, if it has none, the modification time of its file.
func LargestOrModified(s *Segment) (int64, error) {
	largest, err := s.LargestTimestamp()
	if err != nil || largest >= 0 {
		return largest, err
	}
	modified, err := s.LastModified()
	return modified.UnixMilli(), err
}
