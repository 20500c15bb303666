package cli

import (
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Bounded limits a setting of Java's type long to 32 bits.
func Bounded(n int64) int32 { return int32(min(n, math.MaxInt32)) }

// MergeOption sets key to the value of an option, unless the key is set and the option was left out.
func MergeOption(p Properties, key string, o *Option) error {
	if _, said := p[key]; said && !o.Has() {
		return nil
	}
	text, err := o.Value()
	if err != nil {
		return err
	}
	if o.Type != "" {
		if _, err := o.Int(); err != nil {
			return err
		}
	}
	p[key] = text
	return nil
}

// longSettings lists the numeric client settings that Kafka declares as LONG. The others are INT.
var longSettings = []string{"buffer.memory", "linger.ms", "max.block.ms", "metadata.max.age.ms", "retry.backoff.ms"}

// Number returns an integer setting, which must not be less than least.
func Number(p Properties, key, def string, least int64) (int64, error) {
	text := strings.TrimSpace(p.Get(key, def))
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		kind := "INT"
		if slices.Contains(longSettings, key) {
			kind = "LONG"
		}
		return 0, Fail(ClassConfigException, "Invalid value %s for configuration %s: Not a number of type %s",
			text, key, kind)
	}
	if n < least {
		return 0, Fail(ClassConfigException, "Invalid value %s for configuration %s: Value must be at least %d",
			text, key, least)
	}
	return n, nil
}

// IsTerminal reports whether a stream is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	_, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	return err == nil
}
