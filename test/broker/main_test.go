// Package broker_test tests brokers in this process through their clients, admin ports, log lines and files. Tests that
// need a broker's internal state are in internal/broker.
package broker_test

import (
	"flag"
	"os"
	"testing"
)

// TestMain runs more tests at once than there are cores, because they mostly wait for timers and syncs. The flag
// -parallel overrides this.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "16"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}
