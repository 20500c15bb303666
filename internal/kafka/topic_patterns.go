package kafka

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// MatchesTopic reports whether a topic matches one of the patterns, in which * and ? work as in a shell. Spaces around
// a pattern are ignored, as in "orders, payments". A malformed pattern matches nothing.
func MatchesTopic(topic string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(strings.TrimSpace(pattern), topic)
		return matches
	})
}

// CheckTopicPatterns returns an error that begins with the first malformed pattern, if there is one.
func CheckTopicPatterns(patterns ...string) error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil {
			return fmt.Errorf("%s: %w", pattern, err)
		}
	}
	return nil
}
