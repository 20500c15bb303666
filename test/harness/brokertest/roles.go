package brokertest

import (
	"maps"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/storage/format/layout"
)

// clusterRoleTests holds the *testing.T of each running test whose nodes have the cluster role.
var clusterRoleTests sync.Map

// InBothRoles runs the test of a single node twice. The second time, [TryStart] makes the node a cluster in combined
// mode, whose broker is wired differently.
func InBothRoles(t *testing.T, test func(*testing.T)) {
	t.Helper()
	t.Run("single", test)
	t.Run("cluster", func(t *testing.T) {
		clusterRoleTests.Store(t, nil)
		t.Cleanup(func() { clusterRoleTests.Delete(t) })
		test(t)
	})
}

// InClusterRole reports whether a test is the second run of [InBothRoles].
func InClusterRole(t *testing.T) bool {
	_, found := clusterRoleTests.Load(t)
	return found
}

// UsesReserve reports whether a simulated full disk must accept a write to a file. A node in a cluster cannot keep its
// metadata log in memory, and relies on reserved space instead.
func UsesReserve(t *testing.T, name string) bool {
	return InClusterRole(t) && strings.Contains(name, layout.MetadataDir)
}

func withClusterRole(single map[string]string) map[string]string {
	props := PropertiesOf(Combined, "", "")
	listeners := props["listeners"]
	props["default.replication.factor"] = "1"
	maps.Copy(props, single)
	props["listeners"] = listeners
	return props
}
