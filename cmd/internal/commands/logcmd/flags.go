package logcmd

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"tidemark/internal/offline/inspect"
)

// bounds reads --from and --to.
func (o *options) bounds(from, to string, in input) (r inspect.Range, err error) {
	if r.FromOffset, r.FromTime, err = o.bound("--from", from, in); err != nil {
		return r, err
	}
	if r.ToOffset, r.ToTime, err = o.bound("--to", to, in); err != nil {
		return r, err
	}
	if backwards(r.FromOffset, r.ToOffset) || backwards(r.FromTime, r.ToTime) {
		return r, fmt.Errorf("--from %s is after --to %s: the range is empty", from, to)
	}
	return r, nil
}

func backwards(from, to *int64) bool { return from != nil && to != nil && *from > *to }

// bound reads an offset or a time. A plain number is an offset, unless it can only be a time.
func (o *options) bound(flag, text string, in input) (offset, ms *int64, err error) {
	at := strings.TrimPrefix(text, "time:")
	digits, isOffset := strings.CutPrefix(strings.TrimSpace(text), "offset:")
	n, notNumber := strconv.ParseInt(digits, 10, 64)
	switch {
	case text == "":
		return nil, nil, nil
	case strings.EqualFold(at, inspect.Earliest):
		return new(int64(0)), nil, nil
	case strings.EqualFold(at, inspect.Latest):
		return new(int64(math.MaxInt64)), nil, nil
	case notNumber == nil && n < 0, notNumber != nil && isOffset:
		return nil, nil, fmt.Errorf("%s %s: must be an offset, a time, earliest or latest", flag, text)
	case isOffset:
		return &n, nil, nil
	case notNumber == nil:
		if isTime, err := o.offsetOrTime(in, flag, n); !isTime {
			return &n, nil, err
		}
	}
	if n, err = o.ParseTime(at, in.zone); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", flag, err)
	}
	return nil, &n, nil
}

// partitionRanges is the value of --partition. Each range holds its first and its last number.
type partitionRanges [][2]int32

func (r *partitionRanges) String() string { return "" }
func (r *partitionRanges) Type() string   { return "NUMBERS" }

func (r *partitionRanges) Set(text string) error {
	for item := range strings.SplitSeq(text, ",") {
		first, last, ok := parseRange(item, 32)
		if !ok {
			return errors.New("specify numbers or ranges, such as 0,3-5")
		}
		*r = append(*r, [2]int32{int32(first), int32(last)})
	}
	return nil
}

// parseRange reads a number, or an inclusive range such as 3-5.
func parseRange(text string, bits int) (first, last int64, ok bool) {
	ends := strings.SplitN(text, "-", 2)
	first, errFirst := strconv.ParseInt(strings.TrimSpace(ends[0]), 10, bits)
	last, errLast := strconv.ParseInt(strings.TrimSpace(ends[len(ends)-1]), 10, bits)
	return first, last, errFirst == nil && errLast == nil && first <= last
}
