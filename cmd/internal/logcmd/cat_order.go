package logcmd

import (
	"cmp"
	"fmt"
	"io"

	"tidemark/internal/offline/inspect"
)

// printInOrder runs a search, and writes its lines as --newest and --sort require. If the search fails in some
// partitions, it still writes the lines of the others.
func (o *options) printInOrder(a catOptions, out io.Writer, search func(add func(inspect.Line) error) error) error {
	run := search
	if a.newest {
		run = func(add func(inspect.Line) error) error {
			var newest inspect.Newest
			err := search(newest.Add)
			for _, l := range newest.Lines() {
				o.describeNewest(a, l, err == nil && !o.clusterIncomplete())
				if err := add(l); err != nil {
					return err
				}
			}
			return err
		}
	}
	if !a.sortsByTime() {
		return run(func(l inspect.Line) error {
			_, err := out.Write(l.Text)
			return err
		})
	}
	sorter := inspect.TimeSorter{Limit: a.limit}
	defer sorter.Close()
	err := run(sorter.Add)
	return cmp.Or(sorter.Finish(out), err)
}

// describeNewest says why the newest record may not be the current value of its key.
func (o *options) describeNewest(a catOptions, l inspect.Line, complete bool) {
	at := fmt.Sprintf("%s-%d: offset %d", l.Topic, l.Partition, l.Offset)
	if !complete {
		fmt.Fprintf(o.env.Stderr, "warning: %s may not be the newest record, because the search is incomplete\n", at)
	}
	if l.Tombstone {
		fmt.Fprintf(o.env.Stderr, "note: %s is a tombstone, which marks the key as deleted\n", at)
	}
	if l.Transactional && !a.committed() {
		fmt.Fprintf(o.env.Stderr, "note: %s is part of a transaction, which may be open or aborted; for the newest "+
			"committed record, pass --isolation read_committed\n", at)
	}
}
