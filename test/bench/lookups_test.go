//go:build linux && (oracle || long)

package bench

import (
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	rowsFlag  = flag.String("rows", "", "regular `expression` of the rows of the lookups that run; none: all")
	sizesFlag = flag.String("sizes", "1024", "`MiB` in the logs of lookups and scans, separated by commas")
)

const (
	lookUpTurn = 400 * time.Millisecond // a turn has at least one lookup, however long that takes
	// lookUpRowTime is about what a row takes at one size.
	lookUpRowTime = 17 * time.Second
)

// firstAsked is the time of a first use. It is late in the log, so that the broker cannot leave out earlier segments.
const firstAsked = base + 55*minute + minute/2

// askedTime is the time of lookup i. Any run of them covers the log evenly, so even a few give a fair mean.
func askedTime(i int) int64 {
	_, part := math.Modf(0.5 + float64(i)*math.Phi)
	return base + int64(part*float64(59*minute))
}

// BenchmarkLookUps measures timestamp lookups in logs that are hard to search, with a warm and a cold page cache.
//
//	make bench-kafka ONLY=LookUps
//	make bench-kafka ONLY=LookUps BENCHFLAGS="-rows 'replay|deleted' -sizes 30"
func BenchmarkLookUps(b *testing.B) {
	s := newSession(b)
	if !s.wants("hard lookups") {
		return
	}
	rows, sizes := s.lookUpRows(), s.logSizes()
	s.steps = len(rows) * len(sizes)
	s.planned = startsOfPair + *warmFlag + time.Duration(s.steps)*lookUpRowTime
	parent, err := workDir(true)
	s.check(err)
	b.Cleanup(func() { s.check(os.RemoveAll(parent)) })
	hosts := s.startHosts(parent)
	s.done += startsOfPair
	s.compileLookUps(hosts[0], filepath.Join(parent, "warm-up"))
	for _, h := range hosts {
		s.check(h.measureIdle())
	}
	table := lookUpTable{sizes: sizes}
	for _, row := range rows {
		measured := lookUpRow{name: row.name}
		for _, size := range sizes {
			s.step++
			s.say("lookups: %s, %d MiB", row.name, size>>20)
			l, err := writeShaped(filepath.Join(parent, "log"), row, size)
			s.check(err)
			s.check(syncAll(l.dir))
			measured.cells = append(measured.cells, s.lookUpCells(hosts, l))
			s.check(os.RemoveAll(l.dir))
			s.done += lookUpRowTime
		}
		table.rows = append(table.rows, measured)
	}
	fmt.Print("\n", table)
	s.publish("lookups", table.brief())
}

func (s *session) lookUpRows() []shape {
	expression, err := regexp.Compile(*rowsFlag)
	s.check(err)
	rows := slices.DeleteFunc(slices.Clone(shapes), func(row shape) bool { return !expression.MatchString(row.name) })
	if len(rows) == 0 {
		s.b.Fatalf("-rows %q matches no row of the lookups", *rowsFlag)
	}
	return rows
}

func (s *session) logSizes() (sizes []int64) {
	for text := range strings.SplitSeq(*sizesFlag, ",") {
		mib, err := strconv.ParseInt(text, 10, 64)
		if err != nil || mib < 1 || mib > 1900 {
			s.b.Fatalf("-sizes: %q is not a number of MiB from 1 to 1900, which fits into one segment", text)
		}
		sizes = append(sizes, mib<<20)
	}
	return sizes
}

// compileLookUps has Kafka answer in small logs of all shapes, until its code is compiled.
func (s *session) compileLookUps(kafka *host, dir string) {
	s.say("lookups: warm %s up for %v", kafka.name, *warmFlag)
	var all []*asker
	for i, row := range shapes {
		l, err := writeShaped(filepath.Join(dir, strconv.Itoa(i)), row, 1<<20)
		s.check(err)
		all = append(all, s.serve(kafka, l))
	}
	for began := time.Now(); time.Since(began) < *warmFlag; {
		for _, a := range all {
			s.check(a.askFor(s.ctx, lookUpTurn/8))
		}
	}
	for _, a := range all {
		s.withdraw(a)
	}
	s.done += *warmFlag
}

// lookUpCells gives both brokers the log twice, for a warm and for a cold cache, so that each has a first use.
func (s *session) lookUpCells(hosts [2]*host, l *shapedLog) (cells lookUpCells) {
	both := [2]*asker{s.serve(hosts[0], l), s.serve(hosts[1], l)}
	cells[firstWarm], cells[laterWarm] = s.lookUpTurns(both, false)
	for i, a := range both {
		s.withdraw(a)
		both[i] = s.serve(a.host, l)
	}
	cells[firstCold], cells[laterCold] = s.lookUpTurns(both, true)
	for _, a := range both {
		s.withdraw(a)
	}
	return cells
}

func (s *session) lookUpTurns(both [2]*asker, cold bool) (first, later [2]spent) {
	for i, a := range both {
		if cold {
			s.check(dropFolder(a.folder()))
		}
		s.check(a.count(&first[i], cold, func() error { return a.ask(firstAsked) }))
		s.check(a.useEachSegment(s.ctx))
	}
	for _, a := range both {
		a.cold = cold
	}
	for range *roundsFlag {
		for i, a := range both {
			s.check(a.count(&later[i], cold, func() error { return a.askFor(s.ctx, lookUpTurn) }))
		}
	}
	s.say("lookups: Kafka answered %d, and Tidemark %d", later[0].asked, later[1].asked)
	return first, later
}
