//go:build oracle

package logcmd

import (
	"path/filepath"
	"testing"

	"tidemark/test/s3test"
	"tidemark/test/tiertest"
)

func TestBucketOfKafkaOnRclone(t *testing.T) {
	g := tiertest.CopyGolden(t)
	checkAnswers(t, onServer(t, g, s3test.Rclone(t, filepath.Dir(g.Root))), true)
}
