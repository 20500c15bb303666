//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

var (
	casesFlag  = flag.String("cases", "", "regular `expression` of the cases and curves that run; none: all")
	warmFlag   = flag.Duration("warm", time.Minute, "how long Kafka has a load before counting")
	rewarmFlag = flag.Duration("rewarm", 5*time.Second, "how long, when it had another load of the same kind before")
	ownFlag    = flag.Duration("own", time.Second, "how long Tidemark has it")
	timeFlag   = flag.Duration("time", 2*time.Second, "how long is counted")
	roundsFlag = flag.Int("rounds", 3, "how often both are measured, in turn")
	pinFlag    = flag.Int("pin", -1, "`core` of the brokers for the curves and ACLs; -1: any, but core 0 for ACLs")
	dirFlag    = flag.String("dir", "", "`directory` for the brokers' data; none: the one for temporary files")
	outFlag    = flag.String("out", "", "top `directory` of the repository for page and figures; none: only print")
)

// session is one run.
type session struct {
	b       *testing.B
	ctx     context.Context // ends with an interrupt
	both    []contender
	doc     *document
	steps   int           // cases and curve points that run
	step    int           // the one that runs now
	planned time.Duration // what all take
	done    time.Duration // of planned, what is over
	began   time.Time
}

// interrupt ends at the first signal; a second signal kills the process.
var interrupt = sync.OnceValue(func() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
})

// newSession begins a run, which an interrupt ends in good order.
func newSession(b *testing.B) *session {
	if interrupt().Err() != nil {
		b.Fatal("interrupted")
	}
	s := &session{b: b, ctx: interrupt(), both: contenders(b, quickRetention), began: time.Now()}
	var err error
	if s.doc, err = openDocument(); err != nil {
		b.Fatal(err)
	}
	return s
}

// end fails a session that was interrupted.
func (s *session) end() {
	if s.ctx.Err() != nil {
		s.b.Error("interrupted")
	}
}

// isolate runs a step as a sub-benchmark, so that its failure does not end the session. It reports success.
func (s *session) isolate(name string, step func()) bool {
	parent := s.b
	defer func() { s.b = parent }()
	return s.ctx.Err() == nil && parent.Run(name, func(b *testing.B) {
		s.b = b
		step()
	})
}

// wants says whether a case or curve was selected.
func (s *session) wants(name string) bool {
	expression, err := regexp.Compile(*casesFlag)
	if err != nil {
		s.b.Fatal(err)
	}
	return expression.MatchString(name)
}

// plan adds up what groups take.
func (s *session) plan(all []group) {
	for _, g := range all {
		s.planned += startsOfPair
		made := map[string]bool{}
		for i := range g.trials {
			t := &g.trials[i]
			if !made[t.data.topic] {
				t.fill = 2 * t.data.takes()
			}
			made[t.data.topic] = true
			s.planned += t.takes()
			s.steps++
		}
	}
}

// startsOfPair is about what the starts of both brokers take.
const startsOfPair = 10 * time.Second

func (t trial) warm() time.Duration {
	if t.full { // the requests are small, so the code is soon compiled
		return *warmFlag / 2
	}
	return min(*warmFlag, *rewarmFlag)
}

// rounds is how often both are measured; for a point of a curve two are enough.
func (t trial) rounds() int {
	return min(2, *roundsFlag)
}

func (t trial) takes() time.Duration {
	turns := time.Duration(2 * t.rounds())
	return t.fill + t.warm() + *ownFlag + turns*(*timeFlag)
}

// takes is about how long one broker's data takes to be made.
func (d data) takes() time.Duration {
	megabytes := float64(d.batches) * float64(d.records*d.valueBytes) / 1e6
	seconds := float64(d.batches)/8000 + megabytes/250 + float64(d.partitions)/100
	return time.Duration(seconds * float64(time.Second))
}

// say prints a line of progress.
func (s *session) say(format string, args ...any) {
	now := time.Now()
	scale := 1.0
	if s.done > 0 {
		scale = max(1, now.Sub(s.began).Seconds()/s.done.Seconds())
	}
	left := time.Duration(float64(s.planned-s.done) * scale).Round(time.Minute)
	fmt.Fprintf(os.Stderr, "%s  %d of %d, about %d min left: %s\n", now.Format(time.TimeOnly), s.step, s.steps,
		int(left.Minutes()), fmt.Sprintf(format, args...))
}

// pair are both brokers, running, each over a directory of its own.
type pair struct {
	parent string
	rigs   []*rig
}

// startPair starts both brokers; the end of the session's benchmark ends them at the latest.
func (s *session) startPair() (*pair, error) {
	p, err := newPair(s.both[0].name, s.both[1].name)
	if err != nil {
		return nil, err
	}
	for i, r := range p.rigs {
		r.process, r.addr = s.both[i].onFreePort(s.b, r.dir)
	}
	return p, nil
}

// newPair returns a pair whose brokers have not started yet.
func newPair(first, second string) (*pair, error) {
	parent, err := workDir(false)
	if err != nil {
		return nil, err
	}
	p := &pair{parent: parent}
	for _, name := range []string{first, second} {
		p.rigs = append(p.rigs, &rig{name: name, dir: filepath.Join(parent, name), has: map[string]bool{}})
	}
	p.rigs[0].other, p.rigs[1].other = p.rigs[1], p.rigs[0]
	return p, nil
}

func (p *pair) close(b *testing.B) {
	for _, r := range p.rigs {
		if r.process != nil {
			r.process.Kill(b)
		}
	}
	if err := os.RemoveAll(p.parent); err != nil {
		b.Error(err)
	}
}

var errNoDisk = errors.New("not measured: the file system for the data has no disk below it")

// workDir is a new directory for the brokers' data.
func workDir(disk bool) (string, error) {
	dir := *dirFlag
	if disk && inMemory(dir) {
		dir = ""
	}
	if disk && inMemory(dir) {
		return "", errNoDisk
	}
	return os.MkdirTemp(dir, "bench")
}

func inMemory(dir string) bool {
	var fs unix.Statfs_t
	if dir == "" {
		dir = os.TempDir()
	}
	return unix.Statfs(dir, &fs) == nil && fs.Type == unix.TMPFS_MAGIC
}

// run measures the cases of a group; a failure ends the group and not the session.
func (s *session) run(g group) {
	s.step++
	s.say("%s: both brokers start", g.name)
	s.step--
	p, err := s.startPair()
	if err != nil {
		s.skip(g.trials, err)
		return
	}
	defer p.close(s.b)
	s.done += startsOfPair
	for i, t := range g.trials {
		s.step++
		result, err := s.trial(p, t)
		s.done += t.takes()
		if err != nil {
			s.skip(g.trials[i:], err)
			return
		}
		s.note(t, result)
	}
}

// skip notes why cases have no figures.
func (s *session) skip(trials []trial, err error) {
	if s.ctx.Err() != nil {
		return
	}
	for _, t := range trials[1:] {
		s.step++
		s.done += t.takes()
	}
	s.b.Errorf("%s: %v", trials[0].name, err)
	s.say("%s: %v", trials[0].name, err)
	for _, t := range trials {
		s.note(t, point{Failure: err.Error()})
	}
}

// note keeps what a trial was found to be.
func (s *session) note(t trial, p point) {
	p.Size = t.size
	s.doc.addPoint(t.curve, p)
}

// trial measures one case: each broker gets its data and its time to warm up, and then they are measured in turn, the
// other one idle meanwhile.
func (s *session) trial(p *pair, t trial) (out point, err error) {
	for _, r := range p.rigs {
		s.say("%s: prepare %s", t.name, r.name)
		if err := r.prepare(s.ctx, t.data); err != nil {
			return out, fmt.Errorf("prepare %s: %w", r.name, err)
		}
	}
	if core := *pinFlag; core >= 0 {
		undo, err := apart(core, p.rigs...)
		if err != nil {
			return out, err
		}
		defer func() { err = errors.Join(err, undo()) }()
	}
	for i, d := range []time.Duration{t.warm(), *ownFlag} {
		s.say("%s: warm %s up for %v", t.name, p.rigs[i].name, d)
		if _, err := measure(s.ctx, p.rigs[i], t.load, d); err != nil {
			return out, fmt.Errorf("warm %s up: %w", p.rigs[i].name, err)
		}
	}
	if out.Rounds, err = s.rounds(p, t); err != nil || !t.data.temporary {
		return out, err
	}
	for _, r := range p.rigs {
		err = errors.Join(err, deleteTopic(s.ctx, r.addr, t.data.topic))
	}
	return out, err
}

// rounds measures both in turn.
func (s *session) rounds(p *pair, t trial) (out []round, err error) {
	for i := range t.rounds() {
		var each [2]figures
		for k, r := range p.rigs {
			s.say("%s: round %d of %d, %s", t.name, i+1, t.rounds(), r.name)
			if each[k], err = measure(s.ctx, r, t.load, *timeFlag); err == nil {
				err = s.ctx.Err() // a round that was cut short does not count
			}
			if err != nil {
				return out, fmt.Errorf("%s, round %d: %w", r.name, i+1, err)
			}
		}
		out = append(out, round{Kafka: each[0], Tidemark: each[1]})
	}
	return out, nil
}
