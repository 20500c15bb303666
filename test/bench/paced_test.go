//go:build linux && (oracle || long)

package bench

import (
	"context"
	"time"

	"tidemark/record"
)

// Loads whose pace the client sets.

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// rarely writes a record to one of many partitions, 1 000 times a second in all.
func rarely(name string, d data) load {
	next := map[string]int{} // by contender: each round goes on where the last ended
	run := func(ctx context.Context, r *rig, m *meter) error {
		set, err := batch(1, 100, base, record.None)
		if err != nil {
			return err
		}
		return r.each(ctx, m, 1, func(ctx context.Context, _ int, w *wire) error {
			q := vary(produceRequest(d.topic, int32(mark>>32), set))
			tick := time.NewTicker(time.Millisecond)
			defer tick.Stop()
			for ctx.Err() == nil {
				<-tick.C
				if err := w.send(q.with(int64(next[r.name] % int(d.partitions)))); err != nil {
					return err
				}
				if err := w.produced(); err != nil {
					return err
				}
				next[r.name]++
				m.did(1, 0)
			}
			return nil
		})
	}
	return load{name: name, unit: "record", data: d, run: run}
}
