package logcmd

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/human"
	"tidemark/internal/java/textfile"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/target"
)

// configFile returns the properties in --config, or nil without it. It reads the file once, because it may be a pipe.
func (o *options) configFile() (map[string]string, error) {
	if o.config == "" || o.properties != nil {
		return maps.Clone(o.properties), nil
	}
	data, err := textfile.ReadBytes(o.config)
	if err != nil {
		return nil, err
	}
	if o.properties, _, err = config.ParseProperties(data); err != nil {
		return nil, fmt.Errorf("%s: %w", o.config, err)
	}
	return maps.Clone(o.properties), nil
}

// settings reads --config and --set.
func (o *options) settings() (*target.Settings, error) {
	properties, err := o.configFile()
	if err != nil {
		return nil, err
	}
	if o.config != "" {
		properties, _ = provider.Resolve(properties, provider.LocalSystem()) // topic configs need none of the secrets
		cli.CheckServerFile(o.env, properties)
	}
	overrides, err := ParseSet(o.set)
	if err != nil {
		return nil, err
	}
	for key := range overrides {
		cli.SuggestTopicConfig(o.env, key)
	}
	return target.NewSettings(o.fs, properties, overrides)
}

// ParseSet reads the arguments of --set. No error quotes them: they may hold a password.
func ParseSet(pairs []string) (map[string]string, error) {
	set := make(map[string]string, len(pairs))
	for i, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--set number %d on the command line: expected key=value, without spaces around =", i+1)
		}
		set[key] = value
	}
	return set, nil
}

// warnOfInput reports an argument that may not mean what the user intends.
func (o *options) warnOfInput(text string) {
	fmt.Fprintln(o.env.Stderr, "warning:", text)
	if o.json && o.warnsInJSON {
		_ = o.emit(rescue.Warning{Type: "warning", Kind: "input", What: text}) // o.stdout records write errors
	}
}

// location returns the time zone of --zone. Only the first call warns.
func (o *options) location() (*time.Location, error) {
	if o.parsedZone != nil {
		return o.parsedZone, nil
	}
	zone, err := human.ParseZone(o.zone, o.env.Now(), o.warnOfInput)
	if err != nil {
		return nil, fmt.Errorf("--zone: %w", err)
	}
	if name := os.Getenv("TZ"); zone == time.Local && !knownZone(strings.TrimPrefix(name, ":")) {
		o.warnOfInput("TZ=" + name + " is not a known time zone, so times are in UTC; use a name such as Europe/Berlin")
	}
	o.parsedZone = zone
	return zone, nil
}

// knownZone reports whether Go recognizes a value of TZ. Otherwise Go silently falls back to UTC.
func knownZone(name string) bool {
	_, err := time.LoadLocation(name)
	if strings.HasPrefix(name, "/") {
		_, err = os.Stat(name)
	}
	return err == nil
}

// parseTime parses a time argument. It echoes the result on standard error, so that the user can spot a wrong zone.
func (o *options) parseTime(text string, zone *time.Location) (int64, error) {
	var warnings []string
	ms, err := human.ParseTime(text, zone, o.env.Now(), func(warning string) { warnings = append(warnings, warning) })
	if errors.Is(err, human.ErrTimeSyntax) {
		err = fmt.Errorf(`%w: specify a date with the year first ("2026-11-30 12:00", in --zone or followed by UTC, +01:00 `+
			`or Europe/Berlin), "yesterday 14:00", "2h ago", now, or milliseconds since 1970`, err)
	}
	if err != nil {
		return 0, err
	}
	fmt.Fprintf(o.env.Stderr, "time: %s (%d ms)\n", human.FormatTime(ms, zone), ms)
	for _, warning := range warnings {
		o.warnOfInput(warning)
	}
	return ms, nil
}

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

// bound reads an offset or a time. A plain number is an offset, unless "time:" precedes it.
func (o *options) bound(flag, text string, in input) (offset, ms *int64, err error) {
	at := strings.TrimPrefix(text, "time:")
	n, notNumber := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "":
		return nil, nil, nil
	case strings.EqualFold(at, inspect.Earliest):
		return new(int64(0)), nil, nil
	case strings.EqualFold(at, inspect.Latest):
		return new(int64(math.MaxInt64)), nil, nil
	case notNumber == nil && n < 0:
		return nil, nil, fmt.Errorf("%s %s: must be an offset, a time, earliest or latest", flag, text)
	case notNumber == nil:
		o.checkOffset(in, flag, n, "pass "+flag)
		return &n, nil, nil
	}
	if n, err = o.parseTime(at, in.zone); err != nil {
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
