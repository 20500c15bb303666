//go:build oracle

package cluster_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

var (
	mildKinds = flag.String("mild-faults", "", "a regular expression that selects the kinds of faults in TestMildFaults")
	mildDir   = flag.String("mild-results", "",
		"a directory in which TestMildFaults saves its results, and finds those of the clusters that -run leaves out")
)

// mildClusters begins with Kafka, to which the others are compared. The controller is a separate node without faults,
// because the test could not make the same combined node the active controller in each cluster.
var mildClusters = []struct {
	name       string
	controller cluster.Program
	brokers    []cluster.Program
}{
	{"Kafka", cluster.Java, cluster.AllJava},
	{"Tidemark", cluster.Go, cluster.AllGo},
	{"mixed", cluster.Java, cluster.Mixed},
}

// TestMildFaults gives three clusters the same faults, and fails if one with Tidemark nodes does worse than Kafka; see
// [mildResult.worseThan]. The clusters run one after another, so that they do not affect each other's times.
func TestMildFaults(t *testing.T) {
	if !canFreezeDisks() {
		t.Fatal("this test needs root and loop devices to stall disks")
	}
	kinds, err := regexp.Compile(*mildKinds)
	must.Succeed(t, err)
	seed := trial.Seed(t)
	schedule := mildSchedule(seed, trial.Scale(t), kinds)
	if len(schedule) == 0 {
		t.Fatalf("no kind of fault matches %q", kinds)
	}
	results := make([]*mildResult, len(mildClusters))
	for i, c := range mildClusters {
		results[i] = loadMildResult(t, c.name, schedule)
		t.Run(c.name, func(t *testing.T) {
			results[i] = nil // an incomplete run must not show an earlier result
			run := startMildRun(t, c.controller, c.brokers)
			for _, f := range schedule {
				run.inject(t, f)
			}
			results[i] = run.finish(t, schedule)
			results[i].save(t, c.name)
			if results[0] == nil {
				t.Log("Kafka has no result, so it counts as having no losses, duplicates or errors")
			}
			for _, finding := range results[i].worseThan(results[0], c.brokers) {
				t.Error(finding)
			}
		})
	}
	fmt.Printf("\nSeed %d, %d faults. %s\n", seed, len(schedule), mildReport(schedule, results))
}

func (r *mildResult) save(t *testing.T, name string) {
	if *mildDir == "" {
		return
	}
	text, err := json.Marshal(r)
	must.Succeed(t, err)
	must.Succeed(t, os.MkdirAll(*mildDir, 0o755))
	must.Succeed(t, os.WriteFile(filepath.Join(*mildDir, name+".json"), text, 0o644))
}

// loadMildResult returns nil if the cluster has no saved result.
func loadMildResult(t *testing.T, name string, schedule []mildFault) (r *mildResult) {
	if *mildDir == "" {
		return nil
	}
	path := filepath.Join(*mildDir, name+".json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	must.Succeed(t, err)
	must.Succeed(t, json.Unmarshal(text, &r))
	if fmt.Sprint(r.Schedule) != fmt.Sprint(schedule) {
		t.Fatalf("%s is the result of another schedule", path)
	}
	t.Logf("found an earlier result in %s", path)
	return r
}
