package config

import (
	"strings"
)

// Suggest returns the broker key that an unknown name probably meant, or "" if no key is similar.
func Suggest(name string) string {
	if broker := topicSynonyms[name]; broker != "" {
		return broker // a topic key was used instead of the broker key
	}
	prefix := ""
	if base, ok := listenerBase(name); ok {
		prefix, name = strings.TrimSuffix(name, base), base
	}
	typed := strings.NewReplacer("_", ".", "-", ".").Replace(strings.ToLower(name))
	known := append(append(brokerDefinitions.Names(), ownDefinitions.Names()...), superUsersKey, everyoneKey)
	best, fewest := "", 2+len(typed)/12 // a key with this many edits is too different
	for _, key := range known {
		if d := edits(typed, key); d < fewest {
			best, fewest = key, d
		}
	}
	if longer := filter(known, func(key string) bool { return strings.HasPrefix(key, typed+".") }); len(longer) == 1 {
		best = longer[0]
	}
	if best == "" {
		return ""
	}
	return prefix + best
}

// edits returns the Levenshtein distance between a and b.
func edits(a, b string) int {
	row := make([]int, len(b)+1)
	for i := range row {
		row[i] = i
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost = 1 + min(diagonal, row[j], row[j+1])
			}
			diagonal, row[j+1] = row[j+1], cost
		}
	}
	return row[len(b)]
}
