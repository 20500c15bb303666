//go:build oracle

package cluster_test

import (
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/day"
	"tidemark/test/harness/must"
	"tidemark/test/harness/pagecache"
)

var (
	dayMiB      = flag.Int64("day-mib", 64, "the size of each partition in TestOrdinaryDay")
	dayBaseline = flag.String("day-baseline", "", "the path of another Tidemark binary that TestOrdinaryDay also measures")
)

// TestOrdinaryDay runs the clusters one after another, so that they do not affect each other's times. All must keep
// their records, but only the current Tidemark must stay within the limits of [day.Result.Violations].
func TestOrdinaryDay(t *testing.T) {
	var names []string
	var results []day.Result
	measure := func(t *testing.T, nodes []cluster.Program, binary string) (violations error) {
		disk := pagecache.DiskDir(t)
		c := cluster.New(t, cluster.Options{Combined: nodes, Measured: true, Proxied: true,
			Settings: map[string]string{"initial.broker.registration.timeout.ms": fmt.Sprint(slowestStart.Milliseconds())}})
		for _, n := range c.Brokers {
			n.Binary, n.Settings["log.dirs"] = binary, filepath.Join(disk, n.Name, "data")
		}
		result := day.Run(t, c, day.Options{LeadersPerBroker: 2, PartitionBytes: *dayMiB << 20, ExactlyOnce: true,
			EvictCache: func(n *cluster.Node) { pagecache.Evict(t, filepath.Join(disk, n.Name, "*/*/*.log")) }})
		names, results = append(names, filepath.Base(t.Name())), append(results, result)
		return result.Violations()
	}
	t.Run("Kafka", func(t *testing.T) { t.Log("violations:", measure(t, cluster.AllJava, "")) })
	if *dayBaseline != "" {
		t.Run("Tidemark-baseline", func(t *testing.T) { t.Log("violations:", measure(t, cluster.AllGo, *dayBaseline)) })
	}
	t.Run("Tidemark", func(t *testing.T) { must.Succeed(t, measure(t, cluster.AllGo, "")) })
	fmt.Printf("\nEach cell shows %s.\n\n%s\n", strings.Join(names, " / "), day.Table(results...))
}
