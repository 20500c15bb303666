//go:build linux && (oracle || long)

package bench

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"tidemark/record"
)

// beat is the time between two batches of a timetable.
const beat = time.Millisecond

// timetable is a load on one partition that sends a batch at every beat. The consumer tells the batches apart by their
// offsets. Both sides reuse their buffers, because the client's garbage collection counts as the broker's delay. A
// batch's time runs from the beat at which it was due, so a late producer hides no stall.
type timetable struct {
	topic   string
	start   time.Time // of the first beat
	beats   int64
	first   int64 // the end offset at the start
	records int   // in each batch
}

// run returns how long after its beat each batch reached the consumer.
func (t timetable) run(ctx context.Context, addr string, batches []record.Batch) ([]time.Duration, error) {
	latencies := make([]time.Duration, t.beats)
	all, ctx := errgroup.WithContext(ctx)
	for _, side := range []func(*wire) error{
		func(w *wire) error { return t.produce(ctx, addr, w, batches) },
		func(w *wire) error { return t.consume(w, latencies) },
	} {
		all.Go(func() error {
			w, err := connect(addr)
			if err != nil {
				return err
			}
			context.AfterFunc(ctx, func() { w.conn.Close() })
			if err := w.conn.SetDeadline(t.due(t.beats).Add(ioTimeout)); err != nil {
				return err
			}
			return side(w)
		})
	}
	return latencies, all.Wait()
}

func (t timetable) due(batch int64) time.Time { return t.start.Add(time.Duration(batch) * beat) }

func (t timetable) produce(ctx context.Context, addr string, w *wire, batches []record.Batch) error {
	p, err := traffic{data{topic: t.topic, partitions: 1}, batches, 1}.newProducer(ctx, addr, 0)
	if err != nil {
		return err
	}
	var answers errgroup.Group
	answers.Go(func() error {
		for range t.beats {
			if err := w.produced(); err != nil {
				w.conn.Close() // ends the sending
				return err
			}
		}
		return nil
	})
	for n := int64(0); n < t.beats && err == nil; n++ {
		frame := p.nextFrame()
		sleepUntil(t.due(n))
		err = w.send(frame)
	}
	return errors.Join(answers.Wait(), err)
}

// sleepUntil sleeps in the kernel, because Go's timers fire up to a millisecond late.
func sleepUntil(t time.Time) {
	for left := time.Until(t); left > 0; left = time.Until(t) {
		_ = unix.Nanosleep(new(unix.NsecToTimespec(left.Nanoseconds())), nil) // a signal ends it early
	}
}

func (t timetable) consume(w *wire, latencies []time.Duration) error {
	q := vary(fetchRequest(t.topic, 0, mark, 500, 1<<20))
	for n, records := int64(0), int64(t.records); n < t.beats; {
		if err := w.send(q.with(t.first + n*records)); err != nil {
			return err
		}
		_, next, err := w.fetched(t.first + n*records)
		if err != nil {
			return err
		}
		for now := time.Now(); n < (next-t.first)/records; n++ {
			latencies[n] = now.Sub(t.due(n))
		}
	}
	return nil
}
