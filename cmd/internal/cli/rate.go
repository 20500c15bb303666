package cli

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// Rate is the value of --throttle in bytes per second. It implements pflag.Value.
type Rate int64

// Unlimited is the rate "none".
const Unlimited Rate = -1

var rateUnits = map[string]float64{"": 1, "k": 1e3, "m": 1e6, "g": 1e9, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30}

// Set parses a number with an optional unit.
func (r *Rate) Set(text string) error {
	if text = strings.TrimSuffix(strings.ToLower(text), "/s"); text == "none" {
		*r = Unlimited
		return nil
	}
	unit := strings.TrimLeft(text, "0123456789.")
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	if n *= rateUnits[strings.TrimSuffix(strings.TrimSpace(unit), "b")]; err != nil || n < 1 || n >= math.MaxInt64 {
		return errors.New("use a positive number of bytes per second, such as 50000000, 50MB or 1GiB, or none")
	}
	*r = Rate(n)
	return nil
}

func (r *Rate) String() string {
	if *r == Unlimited {
		return "none"
	}
	return strconv.FormatInt(int64(*r), 10)
}

// Type names the value in the help.
func (*Rate) Type() string { return "rate" }
