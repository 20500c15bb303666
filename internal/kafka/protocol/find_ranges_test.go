package protocol

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
)

var (
	_ kmsg.TimeoutRequest = (*FindRangesRequest)(nil)

	someSearch = FindRangesRequest{TimeoutMs: 1, Earliest: 2, Latest: 3, Keys: [][]byte{[]byte("k"), {}},
		Partitions: []FindRangesPartition{{"t", kafka.UUID{15: 4}, 5, 6, 7, 8}}}
	someRanges = FindRangesResponse{ThrottleMs: 1,
		Partitions: []FindRangesResult{{2, 3, 4, 5, []OffsetRange{{12, 13, 14}}, 6, 7, 8, 9, 10, 11, 0, false,
			nil}}}
)

// Tools and brokers of different releases talk to each other, so the bytes must stay.
func TestFindRangesEncodingIsStable(t *testing.T) {
	for _, tt := range []struct {
		sent, read voterMessage
		hex        string
	}{
		{&someSearch, new(FindRangesRequest), "00000001 0000000000000002 0000000000000003 03 026b 01 " +
			"02 0274 00000000000000000000000000000004 00000005 00000006 0000000000000007 0000000000000008 00 00"},
		{&someRanges, new(FindRangesResponse), "00000001 02 0002 0000000000000003 0000000000000004 0000000000000005 " +
			"00000006 00000007 00000008 00000009 0000000a 000000000000000b " +
			"02 000000000000000c 000000000000000d 000000000000000e 00 00 00"},
		{&FindRangesRequest{Scan: true}, new(FindRangesRequest), strings.Repeat("00", 20) + "01 01 01 00 01 01"},
		{&FindRangesResponse{Partitions: []FindRangesResult{{ScannedBytes: 15}}}, new(FindRangesResponse),
			"00000000 02" + strings.Repeat("00", 54) + "01 01 00 08 000000000000000f 00"},
		{&FindRangesResponse{Partitions: []FindRangesResult{{Remote: true}}}, new(FindRangesResponse),
			"00000000 02" + strings.Repeat("00", 54) + "01 01 01 01 01 00"},
	} {
		body := tt.sent.AppendTo(nil)
		if got := fmt.Sprintf("%x", body); got != without(tt.hex) {
			t.Errorf("%T is %s", tt.sent, got)
		}
		if err := tt.read.ReadFrom(body); err != nil || !cmp.Equal(tt.sent, tt.read) {
			t.Errorf("read %+v: %v", tt.read, err)
		}
		for n := range body {
			if tt.read.ReadFrom(body[:n]) == nil {
				t.Errorf("%T: %d of %d bytes are accepted", tt.sent, n, len(body))
			}
		}
	}
}

func TestFindRangesLimits(t *testing.T) {
	for extra, want := range []error{nil, errSearchTooLarge} {
		for name, q := range map[string]FindRangesRequest{
			"keys":       {Keys: make([][]byte, MaxSearchKeys+extra)},
			"key bytes":  {Keys: [][]byte{make([]byte, MaxSearchKeyBytes), make([]byte, extra)}},
			"partitions": {Partitions: make([]FindRangesPartition, MaxSearchPartitions+extra)},
		} {
			if _, err := DecodeRequest(RequestHeader{Key: KeyFindRanges}, q.AppendTo(nil)); !errors.Is(err, want) {
				t.Errorf("%d above the limit of %s: %v", extra, name, err)
			}
		}
	}
}

func FuzzFindRanges(f *testing.F) {
	f.Add(someSearch.AppendTo(nil))
	f.Add(someRanges.AppendTo(nil))
	f.Fuzz(func(t *testing.T, body []byte) {
		fuzzVoterMessage(t, body, new(FindRangesRequest), new(FindRangesRequest))
		fuzzVoterMessage(t, body, new(FindRangesResponse), new(FindRangesResponse))
	})
}
