package cmdflags

import (
	"fmt"
	"strings"

	"tidemark/internal/kafka"
)

// Topics holds the patterns of --topic. Without a pattern, it selects all topics.
type Topics []string

// Trim removes the spaces around the patterns, as in "orders, payments".
func (t Topics) Trim() {
	for i, pattern := range t {
		t[i] = strings.TrimSpace(pattern)
	}
}

// Match reports whether a topic is selected. It fails if a pattern is malformed.
func (t Topics) Match(topic string) (bool, error) {
	if err := kafka.CheckTopicPatterns(t...); err != nil {
		return false, fmt.Errorf("--topic %w", err)
	}
	return t.Selects(topic), nil
}

// Selects is like Match, but a malformed pattern matches nothing.
func (t Topics) Selects(topic string) bool { return len(t) == 0 || kafka.MatchesTopic(topic, t...) }
