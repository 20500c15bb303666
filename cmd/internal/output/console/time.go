package console

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"tidemark/internal/human"
)

// Location returns the time zone of --zone. Only the first call warns.
func (c *Console) Location() (*time.Location, error) {
	if c.parsedZone != nil {
		return c.parsedZone, nil
	}
	zone, err := human.ParseZone(c.zone, c.Env.Now(), c.WarnOfInput)
	if err != nil {
		return nil, fmt.Errorf("--zone: %w", err)
	}
	if name := os.Getenv("TZ"); zone == time.Local && !knownZone(strings.TrimPrefix(name, ":")) {
		c.WarnOfInput("TZ=" + name + " is not a known time zone, so times are in UTC; use a name such as Europe/Berlin")
	}
	c.parsedZone = zone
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

// ParseTime parses a time argument. It echoes the result on standard error, so that the user can spot a wrong zone.
func (c *Console) ParseTime(text string, zone *time.Location) (int64, error) {
	var warnings []string
	ms, err := human.ParseTime(text, zone, c.Env.Now(), func(warning string) { warnings = append(warnings, warning) })
	if errors.Is(err, human.ErrTimeSyntax) {
		err = fmt.Errorf(`%w: specify a date with the year first ("2026-11-30 12:00", in --zone or followed by UTC, +01:00 `+
			`or Europe/Berlin), "yesterday 14:00", "2h ago", now, or a Unix timestamp`, err)
	}
	if err != nil {
		return 0, err
	}
	fmt.Fprintf(c.Env.Stderr, "time: %s (%d ms)\n", human.FormatTime(ms, zone), ms)
	for _, warning := range warnings {
		c.WarnOfInput(warning)
	}
	return ms, nil
}
