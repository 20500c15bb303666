//go:build linux && (oracle || long)

package bench

import (
	"time"

	"tidemark/record"
	"tidemark/test/harness/proc"
)

const startTopic = "t"

// startOnce starts a contender and measures until a record is acknowledged.
func (s *session) startOnce(c contender, dir string) (p *proc.Process, addr string, f figures, err error) {
	port := proc.FreePorts(s.b, 1)[0]
	set, err := batch(1, 20, time.Now().UnixMilli(), record.None)
	if err != nil {
		return nil, "", nil, err
	}
	began := time.Now()
	p, addr = c.start(s.b, dir, port), loopback(port)
	if err := insist(s.ctx, addr, func(w *wire) error { return w.appendOne(startTopic, set) }); err != nil {
		return nil, "", nil, err
	}
	took := time.Since(began)
	cpu, err := cpuTime(p.PID())
	return p, addr, figures{"startMillis": float64(took.Microseconds()) / 1000,
		"startCPUMillis": float64(cpu.Microseconds()) / 1000}, err
}
