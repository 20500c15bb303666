package batchlog

import (
	"bytes"
	"slices"
	"testing"
)

func TestValidChecksumsAcceptsAnyNumberOfValidBatches(t *testing.T) {
	for n := range maxJoined + 1 {
		log, starts := singleRecords(t, n)
		before := slices.Clone(log)
		if valid := validChecksums(log, starts); !valid || !bytes.Equal(log, before) {
			t.Errorf("%d batches: valid %t, unchanged %t", n, valid, bytes.Equal(log, before))
		}
	}
}

func TestValidChecksumsFindsEveryFlipThatAChecksumCovers(t *testing.T) {
	const checksumAt = 17
	log, starts := singleRecords(t, maxJoined)
	for pos := range log {
		next, _ := slices.BinarySearch(starts, pos+1)
		want := pos-starts[next-1] < checksumAt
		log[pos] ^= 1 << (pos % 8)
		if got := validChecksums(log, starts); got != want {
			t.Fatalf("flip in byte %d: valid is %t", pos, got)
		}
		log[pos] ^= 1 << (pos % 8)
	}
}

func TestEqualErrorsInTwoBatchesDoNotCancel(t *testing.T) {
	valid, starts := singleRecords(t, maxJoined)
	for i, end := range starts[1:] {
		for _, otherEnd := range starts[i+2:] {
			log := slices.Clone(valid)
			log[end-1] ^= 1
			log[otherEnd-1] ^= 1
			if validChecksums(log, starts) {
				t.Fatalf("missed the flips before the bytes %d and %d", end, otherEnd)
			}
		}
	}
}
