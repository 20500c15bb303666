// Package soak runs a secured cluster through cycles of work that leave it logically unchanged, and checks that its
// use of resources does not grow. "make test-full PART=soak" runs it.
package soak

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

const (
	heapKiB     = "heap KiB"
	goroutines  = "goroutines"
	descriptors = "descriptors"
	files       = "files"
	series      = "metric series"
)

// allowedGrowth leaves room for bounded caches, and for a node that becomes the active controller or leads more
// partitions. An hour has 100 to 200 cycles.
var allowedGrowth = map[string]int{heapKiB: 6 << 10, goroutines: 40, descriptors: 40, files: 100, series: 400}

// A sample holds the use of each resource by each node and by the bucket.
type sample map[usage]int

type usage struct{ owner, resource string }

func (u usage) String() string { return u.owner + ", " + u.resource }

func (s sample) usages() []usage {
	return slices.SortedFunc(maps.Keys(s), func(a, b usage) int { return strings.Compare(a.String(), b.String()) })
}

// keepLowest removes the effect of background work, which raises a value only briefly.
func (s sample) keepLowest(other sample) {
	for u, value := range other {
		s[u] = min(s[u], value)
	}
}

// violations describes the resources that have grown too much, or that were not measured.
func violations(first, last sample) (found []string) {
	for _, u := range first.usages() {
		switch growth := last[u] - first[u]; {
		case first[u] == 0 || last[u] == 0:
			found = append(found, fmt.Sprintf("%v: not measured", u))
		case growth > allowedGrowth[u.resource]:
			found = append(found, fmt.Sprintf("%v: grew by %d, and the limit is %d", u, growth, allowedGrowth[u.resource]))
		}
	}
	return found
}

func TestViolations(t *testing.T) {
	for resource, limit := range allowedGrowth {
		u := usage{"node 1", resource}
		for _, c := range []struct {
			readings []int
			want     string
		}{
			{[]int{1}, ""},
			{[]int{50 + limit}, ""},
			{[]int{51 + limit, 50, 51 + limit}, ""},
			{[]int{52 + limit, 51 + limit}, fmt.Sprintf("%v: grew by %d, and the limit is %d", u, limit+1, limit)},
			{[]int{50, 0}, fmt.Sprintf("%v: not measured", u)},
		} {
			last := sample{u: c.readings[0]}
			for _, value := range c.readings {
				last.keepLowest(sample{u: value})
			}
			if got := strings.Join(violations(sample{u: 50}, last), "\n"); got != c.want {
				t.Errorf("50 %s, and then %v: got %q, want %q", resource, c.readings, got, c.want)
			}
		}
	}
}
