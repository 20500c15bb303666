//go:build oracle

package logcmd

import (
	"path/filepath"
	"testing"

	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tiertest"
)

func TestBucketOfKafkaOnRclone(t *testing.T) {
	g := tiertest.CopyGolden(t)
	checkResults(t, onServer(t, g, s3test.Rclone(t, filepath.Dir(g.Root))), true)
}
