//go:build oracle

package s3test_test

import (
	"testing"

	"tidemark/test/s3test"
)

func TestContractOfRclone(t *testing.T) {
	t.Parallel()
	contractOfServer(t, s3test.Rclone(t, t.TempDir()))
}

func TestContractOfSeaweed(t *testing.T) {
	t.Parallel()
	contractOfServer(t, s3test.Seaweed(t))
}
