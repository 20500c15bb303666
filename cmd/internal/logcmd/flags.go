package logcmd

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/config"
	"tidemark/internal/inspect"
	"tidemark/internal/provider"
)

// settings reads --config and --set.
func (o *options) settings() (*inspect.Settings, error) {
	var properties map[string]string
	if o.config != "" {
		data, err := os.ReadFile(o.config)
		if err != nil {
			return nil, err
		}
		if properties, _, err = config.ParseProperties(data); err != nil {
			return nil, fmt.Errorf("%s: %w", o.config, err)
		}
		properties, _ = provider.Resolve(properties, provider.Local()) // these commands need none of the secrets
	}
	overrides, err := ParseSet(o.set)
	if err != nil {
		return nil, err
	}
	return inspect.NewSettings(o.fs, properties, overrides)
}

// ParseSet reads the arguments of --set. No error quotes them: they may hold a password.
func ParseSet(pairs []string) (map[string]string, error) {
	set := make(map[string]string, len(pairs))
	for i, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, fmt.Errorf("--set number %d of the command line: want key=value, without blanks around =", i+1)
		}
		set[key] = value
	}
	return set, nil
}

// location returns the time zone of --zone.
func (o *options) location() (*time.Location, error) {
	zone, err := time.LoadLocation(o.zone)
	if err != nil {
		return nil, fmt.Errorf("--zone %s: no such time zone; use UTC, Local or a name such as Europe/Berlin", o.zone)
	}
	return zone, nil
}

// instant parses a time argument. It echoes the result on standard error, so that the user can spot a wrong zone.
func (o *options) instant(text string, zone *time.Location) (int64, error) {
	t, err := inspect.ParseTime(text, zone, o.env.Now())
	if err != nil {
		return 0, err
	}
	fmt.Fprintf(o.env.Stderr, "time: %s (%d ms)\n", inspect.FormatTime(t.Ms, zone), t.Ms)
	if t.Warning != "" {
		fmt.Fprintln(o.env.Stderr, "warning:", t.Warning)
	}
	return t.Ms, nil
}

// bounds reads --from and --to.
func (o *options) bounds(from, to string, zone *time.Location) (r inspect.Range, err error) {
	if r.FromOffset, r.FromTime, err = o.bound("--from", from, zone); err != nil {
		return r, err
	}
	if r.ToOffset, r.ToTime, err = o.bound("--to", to, zone); err != nil {
		return r, err
	}
	if backwards(r.FromOffset, r.ToOffset) || backwards(r.FromTime, r.ToTime) {
		return r, fmt.Errorf("--from %s is after --to %s: the range is empty", from, to)
	}
	return r, nil
}

func backwards(from, to *int64) bool { return from != nil && to != nil && *from > *to }

func (o *options) bound(flag, text string, zone *time.Location) (offset, ms *int64, err error) {
	if text == "" {
		return nil, nil, nil
	}
	if at, ok := strings.CutPrefix(text, "time:"); ok {
		n, err := o.instant(at, zone)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", flag, err)
		}
		return nil, &n, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return nil, nil, fmt.Errorf("%s %s: must be an offset, or time:TIME", flag, text)
	}
	return &n, nil, nil
}
