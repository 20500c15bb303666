//go:build oracle

package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/exactlyonce"
	"tidemark/test/harness/must"
)

var (
	hangKinds    = flag.String("hangs-faults", "", "a regular expression that selects the faults in TestHangs")
	hangBaseline = flag.String("hangs-baseline", "", "the path of another Tidemark binary that TestHangs also measures")
)

const (
	hangInstances   = 36
	hangFaultLength = 5 * time.Second
)

var hangFaults = []faultKind{rollingRestart, singleKill, brokerPause, diskStall}

// hangCount is the result of one kind of fault.
type hangCount struct {
	hung    int
	fatal   int
	exposed int // the producers whose group coordinator was hit
}

// TestHangs counts the librdkafka producers that hang in send_offsets_to_transaction after each kind of fault. Unlike
// [TestMildFaults], it has combined nodes and no writes with acks=1, so Tidemark fails over fast.
func TestHangs(t *testing.T) {
	if !canFreezeDisks() {
		t.Fatal("this test needs root and loop devices to stall disks")
	}
	selected, err := regexp.Compile(*hangKinds)
	must.Succeed(t, err)
	kinds := slices.DeleteFunc(slices.Clone(hangFaults), func(k faultKind) bool {
		return !selected.MatchString(string(k))
	})
	var names []string
	cells := map[faultKind][]string{}
	measure := func(t *testing.T, nodes []cluster.Program, binary string) map[faultKind]hangCount {
		counts := countHangs(t, nodes, binary, kinds)
		names = append(names, filepath.Base(t.Name()))
		for kind, c := range counts {
			cells[kind] = append(cells[kind], fmt.Sprintf("%d hung and %d failed of %d", c.hung, c.fatal, c.exposed))
		}
		return counts
	}
	t.Run("Kafka", func(t *testing.T) { measure(t, cluster.AllJava, "") })
	if *hangBaseline != "" {
		t.Run("Tidemark-baseline", func(t *testing.T) { measure(t, cluster.AllGo, *hangBaseline) })
	}
	t.Run("Tidemark", func(t *testing.T) {
		if hung := measure(t, cluster.AllGo, "")[rollingRestart].hung; hung > 0 {
			t.Errorf("%d producers hang after graceful restarts", hung)
		}
	})
	fmt.Printf("\n| fault | %s |\n|---|%s\n", strings.Join(names, " | "), strings.Repeat("--:|", len(names)))
	for _, kind := range kinds {
		fmt.Printf("| %s | %s |\n", kind, strings.Join(cells[kind], " | "))
	}
}

// countHangs gives each node of a new cluster each kind of fault once.
func countHangs(t *testing.T, nodes []cluster.Program, binary string, kinds []faultKind) map[faultKind]hangCount {
	r := newMildRun(t, cluster.Options{Combined: nodes}, binary)
	r.application = exactlyonce.Start(t, r.Cluster, exactlyonce.Instances{Librdkafka: hangInstances})
	counts := map[faultKind]hangCount{}
	for _, kind := range kinds {
		var count hangCount
		for _, n := range r.Brokers {
			r.settle(t)
			count.exposed += countGroupsOn(t, r.Cluster, n, r.application.Groups())
			r.inject(t, mildFault{Kind: kind, Brokers: []int32{n.ID}, Length: hangFaultLength})
			for _, f := range r.application.TakeFailures(t) {
				r.Logf(t, "%v", f)
				if f.Hung {
					count.hung++
				} else {
					count.fatal++
				}
			}
		}
		counts[kind] = count
	}
	r.application.Finish(t)
	return counts
}

// countGroupsOn returns how many of the groups a broker coordinates.
func countGroupsOn(t *testing.T, c *cluster.Cluster, n *cluster.Node, groups []string) (count int) {
	cluster.Retry(t, "the coordinators", func(ctx context.Context) error {
		response, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: groups}).RequestWith(ctx, c)
		if err != nil {
			return err
		}
		count = 0
		for _, coordinator := range response.Coordinators {
			if err := kerr.ErrorForCode(coordinator.ErrorCode); err != nil {
				return err
			}
			if coordinator.NodeID == n.ID {
				count++
			}
		}
		return nil
	})
	return count
}
