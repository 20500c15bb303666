package backup

import "slices"

// IsComplete reports whether the point omits nothing but what the user has accepted.
func (p *Point) IsComplete() bool {
	return !slices.ContainsFunc(p.Omitted, func(o Omission) bool { return !o.Accepted })
}

// Unavailable returns the topics that the point omits because they could not be backed up before the timeout.
func (p *Point) Unavailable() (topics []string) {
	for _, o := range p.Omitted {
		if o.Topic != "" {
			topics = append(topics, o.Topic)
		}
	}
	return topics
}
