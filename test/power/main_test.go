//go:build linux && oracle

// Package power runs the binary on real ext4 and XFS file systems whose disks lose power or fail writes.
package power

import (
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"tidemark/test/harness/blockdev"
)

var (
	cutsFlag = flag.Int("power-cuts", 0, "`number` of cuts in each scenario; 0 keeps the scenario's own number")
	waitFlag = flag.Duration("power-wait", time.Minute, "how long a client may be blocked after a restart")
)

var fileSystems = []blockdev.FileSystem{blockdev.Ext4, blockdev.XFS}

func TestMain(m *testing.M) {
	if err := blockdev.Isolate(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
	results.print()
}
