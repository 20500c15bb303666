package human

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

var (
	errNoSuchDay   = errors.New("is not a time: the calendar has no such day")
	errNoSuchClock = errors.New("is not a time: there is no such time of day")
)

// parseCalendar parses a day, a time of day or both, with an optional zone. Each part of the text either determines the
// result or is checked against it.
func (p *timeParser) parseCalendar(text string) (time.Time, error) {
	f := calendarFields{timeParser: p}
	if !f.scan(text) || len(f.clocks) > 1 || len(f.halfDays) > len(f.clocks) {
		return time.Time{}, ErrTimeSyntax
	}
	day, err := f.day()
	if err != nil {
		return day, err
	}
	sinceMidnight, err := f.timeOfDay()
	if err != nil {
		return day, err
	}
	z := f.bestZone(attachedOffset)
	if z.zone == nil {
		return day, fmt.Errorf("is ambiguous: %s does not identify one time zone; replace it with an offset such as "+
			"+08:00 or a name such as Asia/Shanghai", z.text)
	}
	t := f.inZone(day.Add(sinceMidnight), z.zone)
	f.checkZones(t, z)
	if day.Year() < 1969 || 2500 <= day.Year() && day.Year() < 2700 { // as in the Persian and Thai calendars
		return day, fmt.Errorf("is not a time: the year %d must be one of the Gregorian calendar, from 1969 on", day.Year())
	}
	onlyTimeOfDay := len(f.numbers) == 0 && len(f.relativeDays) == 0 && len(f.names) == 0
	if onlyTimeOfDay && InFuture(t.UnixMilli(), f.now.UnixMilli()) {
		f.warnf("%s is read as today, which is in the future; for the day before, give %q", text, "yesterday "+text)
	}
	return t, nil
}

// lastWeekday returns the most recent day with the weekday of f.names[0]. It can be today, unless the text says "last".
func (f *calendarFields) lastWeekday(today time.Time) (time.Time, error) {
	name := f.names[0]
	weekdays := weekdaysOf(name)
	if len(weekdays) != 1 || monthOf(name) != 0 || len(name) < len("mon") {
		return today, ErrTimeSyntax
	}
	const week = 7
	daysAgo := (int(today.Weekday()) - weekdays[0] + week) % week
	if daysAgo == 0 && f.last {
		daysAgo = week
	} else if daysAgo == 0 {
		f.warnf("%s is read as today; for a week ago, give %q", name, "last "+name)
	}
	return today.AddDate(0, 0, -daysAgo), nil
}

// day returns the date, as midnight in UTC.
func (f *calendarFields) day() (day time.Time, err error) {
	now := f.now
	if z := f.bestZone(separateOffset); z.zone != nil {
		now = now.In(z.zone)
	}
	today := time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, time.UTC)
	switch {
	case len(f.numbers)+len(f.relativeDays) == 0 && len(f.names) == 1: // "Monday"
		return f.lastWeekday(today)
	case f.last: // "last" is valid only with a lone weekday
		return day, ErrTimeSyntax
	case len(f.numbers) == 0 && len(f.relativeDays) == 1: // "yesterday"
		day = today.AddDate(0, 0, f.relativeDays[0])
	case len(f.relativeDays) > 0:
		return day, ErrTimeSyntax
	case len(f.numbers)+len(f.names) == 0 && len(f.clocks) > 0: // "14:00"
		return today, nil
	case len(f.numbers) == 3: // "2026-12-24"
		day, err = f.numericDate()
	default: // "24 December"
		day, err = f.namedDate(today)
	}
	// Any names that remain must be weekdays. They only serve to check the date.
	for _, name := range f.names {
		if weekdays := weekdaysOf(name); weekdays == nil {
			return day, ErrTimeSyntax
		} else if !slices.Contains(weekdays, int(day.Weekday())) {
			f.warnf("%s is a %s, not a %s; the date is used", day.Format(time.DateOnly), day.Weekday(),
				time.Weekday(weekdays[0]))
		}
	}
	return day, err
}

func isYear(digits string) bool { return len(digits) == 4 }

// numericDate reads a date of three numbers. If the year is first, the month follows. If the year is last, the order
// that gives a valid date is used, so 24/12/2026 and 12/24/2026 are the same day. A date that is valid in both orders,
// such as 03/04/2026, is an error unless it is written with dots.
func (f *calendarFields) numericDate() (time.Time, error) {
	a, b, c := atoi(f.numbers[0]), atoi(f.numbers[1]), atoi(f.numbers[2])
	if !f.joined {
		return time.Time{}, ErrTimeSyntax
	}
	if isYear(f.numbers[0]) {
		return date(a, time.Month(b), c)
	}
	dayFirst, errDayFirst := date(c, time.Month(b), a)
	monthFirst, errMonthFirst := date(c, time.Month(a), b)
	dayFirstText, monthFirstText := dayFirst.Format(time.DateOnly), monthFirst.Format(time.DateOnly)
	switch {
	case errDayFirst != nil:
		return monthFirst, errMonthFirst
	case errMonthFirst != nil || a == b: // there is only one reading
	case f.dotted: // nearly everybody who writes dots puts the day first
		f.warnf("the date is read as %s, with the day first; if the month is first, give %s", dayFirstText, monthFirstText)
	default:
		return dayFirst, fmt.Errorf("is ambiguous: write the date as %s or %s", dayFirstText, monthFirstText)
	}
	return dayFirst, nil
}

// namedDate parses a date with a month name, and removes that name from f.names. It takes the last name that matches a
// month, because a leading "mar" may also mean Tuesday (mardi, martes).
func (f *calendarFields) namedDate(today time.Time) (time.Time, error) {
	monthIndex := len(f.names) - 1
	for monthIndex >= 0 && monthOf(f.names[monthIndex]) == 0 {
		monthIndex--
	}
	if monthIndex < 0 {
		return today, ErrTimeSyntax
	}
	name, yearIndex := f.names[monthIndex], slices.IndexFunc(f.numbers, isYear)
	f.names = slices.Delete(f.names, monthIndex, monthIndex+1)
	if len(f.numbers) == 2 && yearIndex >= 0 {
		return date(atoi(f.numbers[yearIndex]), monthOf(name), atoi(f.numbers[1-yearIndex]))
	}
	if len(f.numbers) != 1 || yearIndex >= 0 || name == "ago" { // do not read "2 ago" as 2 August (agosto)
		return today, ErrTimeSyntax
	}
	day, err := date(today.Year(), monthOf(name), atoi(f.numbers[0]))
	if day.After(today.AddDate(0, 0, 1)) {
		day, err = date(today.Year()-1, monthOf(name), atoi(f.numbers[0]))
		f.warnf("the date has no year, and is read as %s", day.Format(time.DateOnly))
	}
	return day, err
}

func date(year int, month time.Month, day int) (time.Time, error) {
	t := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	if t.Month() != month || t.Day() != day {
		return t, errNoSuchDay
	}
	return t, nil
}

// timeOfDay returns the time since midnight, which is 0 if the text has none. 24:00 means the end of the day.
func (f *calendarFields) timeOfDay() (time.Duration, error) {
	if len(f.clocks) == 0 {
		return 0, nil
	}
	c := f.clocks[0]
	for _, half := range f.halfDays {
		if c.hour > 12 && half == 0 || c.hour > 23 { // "13 am" is invalid, but "13 pm" is accepted
			return 0, errNoSuchClock
		}
		c.hour = c.hour%12 + half
	}
	if c.hour > 23 && c != (clock{hour: 24}) || c.minute > 59 || c.second > 59 {
		return 0, errNoSuchClock
	}
	return time.Duration(((c.hour*60+c.minute)*60+c.second)*1000+c.ms) * time.Millisecond, nil
}

// bestZone returns the last zone of the highest rank up to a limit, or else the default zone.
func (f *calendarFields) bestZone(limit zoneRank) namedZone {
	best := namedZone{zone: f.now.Location()}
	for _, z := range f.zones {
		if best.rank <= z.rank && z.rank <= limit {
			best = z
		}
	}
	return best
}

// inZone interprets a wall-clock time, given as if in UTC, in another zone. A time in a daylight saving gap moves
// forward by the length of the gap, as in Java.
func (f *calendarFields) inZone(wall time.Time, zone *time.Location) time.Time {
	withOffsetOf := func(days int) time.Time { return wall.Add(-offsetAt(wall.AddDate(0, 0, days), zone)).In(zone) }
	showsWall := func(t time.Time) bool { return t.Add(offsetAt(t, zone)).Equal(wall) }
	t := time.Date(wall.Year(), wall.Month(), wall.Day(), wall.Hour(), wall.Minute(), wall.Second(), wall.Nanosecond(),
		zone)
	if !showsWall(t) {
		t = withOffsetOf(-1)
		if len(f.clocks) > 0 {
			f.warnf("%s does not exist, because the clocks go forward; %s is used", wall.Format(time.DateTime),
				t.Format(time.RFC3339Nano))
		}
		return t
	}
	for _, other := range []time.Time{withOffsetOf(-1), withOffsetOf(1)} {
		if showsWall(other) && !other.Equal(t) {
			f.warnf("this time occurs twice, and %s is used; for the other one, give %s", t.Format(time.RFC3339Nano),
				other.Format(time.RFC3339Nano))
		}
	}
	return t
}

// checkZones warns if the zone chosen for t may not be the one that the user intended.
func (f *calendarFields) checkZones(t time.Time, used namedZone) {
	offset := offsetAt(t, used.zone)
	for _, z := range f.zones {
		if z.zone != nil && !z.shared && offsetAt(t, z.zone) != offset {
			f.warnf("%s is ignored, because it means %s and contradicts %s", z.text, t.In(z.zone).Format("-07:00"), used.text)
		}
	}
	switch {
	case used.region != nil && offsetAt(t, used.region) != offset:
		f.warnf("%s is read as %s, but %s applies at that time; give that if local time is meant", used.text,
			t.Format("-07:00"), t.In(used.region).Format("MST (-07:00)"))
	case used.shared:
		f.warnf("%s is read as %s, as in %s; for another country, give the offset", used.text, t.Format("-07:00"),
			used.region)
	}
}
