// Package cgroups finds the control groups of a process.
package cgroups

import (
	"slices"
	"strings"
)

// Find returns the paths of a process's cgroups, given the text of /proc/self/cgroup: the one in the hierarchy of
// version 1 that has the controller, and the one of version 2. A path is empty if there is no such cgroup.
func Find(memberships, controller string) (v1, v2 string) {
	for line := range strings.Lines(memberships) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); { // the id, the controllers, the path
		case len(fields) < 3:
		case fields[1] == "":
			v2 = fields[2]
		case slices.Contains(strings.Split(fields[1], ","), controller):
			v1 = fields[2]
		}
	}
	return v1, v2
}
