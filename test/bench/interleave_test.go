//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// warmUp gives Kafka a load until its code is compiled. A turn ends early if its load runs out of records.
func (s *session) warmUp(kafka *rig, l load) {
	s.check(kafka.prepare(s.ctx, l.data))
	for began := time.Now(); time.Since(began) < *warmFlag; {
		s.turn(kafka, l, *rewarmFlag)
	}
	s.done += *warmFlag
}

// startAll starts contenders, which run until the benchmark ends.
func (s *session) startAll(all []contender) []*rig {
	parent, err := workDir(false)
	s.check(err)
	s.b.Cleanup(func() { s.check(os.RemoveAll(parent)) })
	return s.startIn(parent, all)
}

func (s *session) startIn(parent string, all []contender) (rigs []*rig) {
	for i, c := range all {
		r := &rig{name: c.name, dir: filepath.Join(parent, fmt.Sprint(i)), has: map[string]bool{}}
		r.process, r.addr = c.onFreePort(s.b, r.dir)
		s.b.Cleanup(func() { r.process.Kill(s.b) })
		rigs = append(rigs, r)
	}
	for i, r := range rigs {
		r.other = rigs[(i+1)%len(rigs)]
		r.process.WaitListening(s.b, r.addr)
	}
	return rigs
}

// interleave returns the rounds of each rig. Another rig goes first in each round.
func (s *session) interleave(rigs []*rig, l load, turn time.Duration) [][]figures {
	for _, r := range rigs {
		warm := turn / 8
		if r.name == "Kafka" {
			warm = *rewarmFlag
		}
		s.check(r.prepare(s.ctx, l.data))
		s.turn(r, l, warm)
	}
	rounds := make([][]figures, len(rigs))
	for round := range *roundsFlag {
		s.say("%s, round %d", l.name, round+1)
		for i := range rigs {
			i = (i + round) % len(rigs)
			rounds[i] = append(rounds[i], s.turn(rigs[i], l, turn))
		}
	}
	return rounds
}
