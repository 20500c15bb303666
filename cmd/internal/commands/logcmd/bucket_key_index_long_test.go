//go:build long

package logcmd

import (
	"testing"

	"tidemark/test/harness/tiertest"
)

func TestRareKeyCostsAThousandthOfABucket(t *testing.T) {
	rare := []int64{5, 2_500_000}
	for i := range int64(8) { // these are close enough together to look like a sequential read
		rare = append(rare, 7_000_000+1500*i)
	}
	newIndexedBucket(t, tiertest.Plain, 10, 1<<30, rare...).expectCost(t, 10<<30/1000)
}
