package logcmd

import (
	"cmp"
	"errors"
	"strconv"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

// tailFlags select the records at the end of a log.
type tailFlags struct {
	last, tail *int64 // nil if not given
	follow     bool
}

func (a *tailFlags) addTailFlags(c *cobra.Command) {
	c.Flags().Func("last", "only the last `N` matching records of each partition", setCount(&a.last))
	c.Flags().Func("tail", "only the newest `N` matching records of each topic, in time order", setCount(&a.tail))
	c.Flags().BoolVarP(&a.follow, "follow", "f", false, "keep printing new records of a running cluster")
	cmdflags.NoFiles(c, "last", "tail")
}

func setCount(count **int64) func(string) error {
	return func(text string) error {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < 0 {
			return errors.New("must be a number, 0 or more")
		}
		*count = &n
		return nil
	}
}

func (o *options) checkTailFlags(a catOptions) error {
	switch {
	case a.newest && (a.last != nil || a.follow):
		return errors.New("--newest prints one record for each key: it cannot be combined with --last or --follow")
	case a.tail != nil && (a.last != nil || a.newest || a.limit > 0):
		return errors.New("--tail selects the records of a whole topic: it cannot be combined with --last, --newest or " +
			"--limit")
	case a.follow && !o.readsCluster():
		return errors.New("--follow needs a running cluster: pass --bootstrap-server instead of a path")
	case a.follow && (a.to != "" || a.sortsByTime() || a.explain):
		return errors.New("--follow has no end: it cannot be combined with --to, --sort time or --explain")
	}
	return nil
}

// planScans returns a function that gives the scan of a partition, narrowed to the offsets that --last, --tail or
// --newest need. If the search for them fails, the scan covers those that were found.
func (c *catRun) planScans(newScan func(target.Target) partitionScan) scanPlan {
	a := &c.a
	if a.last == nil && a.tail == nil && !(a.newest && c.wanted.OneKey() && c.readsCluster()) {
		return func(t target.Target) (partitionScan, error) { return newScan(t), nil }
	}
	newTail := func(t target.Target) *inspect.Tail {
		s := newScan(t)
		return inspect.NewTail(c.FS, t, s.config, s.wanted, s.registry, *cmp.Or(a.last, a.tail, new(int64(1))))
	}
	narrowed := func(t target.Target, tail *inspect.Tail) (s partitionScan, err error) {
		s = newScan(t)
		s.wanted, err = tail.Result()
		if a.last != nil && !a.follow { // the read may continue because of compaction
			s.wanted.Limit = min(cmp.Or(s.wanted.Limit, *a.last), *a.last)
		}
		return s, err
	}
	if !c.readsCluster() && a.tail == nil {
		return func(t target.Target) (partitionScan, error) {
			tail := newTail(t)
			inspect.FindLast(tail)
			return narrowed(t, tail)
		}
	}

	// The partitions of a cluster are searched together, so that they share their requests.
	tails := make([]*inspect.Tail, len(c.targets))
	byName := map[[2]string]*inspect.Tail{} // by directory and partition name
	for i, t := range c.targets {
		tails[i] = newTail(t)
		byName[[2]string{t.Dir, t.Name()}] = tails[i]
	}
	switch {
	case a.newest:
		inspect.FindNewest(tails...)
	case a.tail != nil:
		inspect.FindLatest(tails...)
	default:
		inspect.FindLast(tails...)
	}
	for i, t := range c.targets {
		s, _ := narrowed(t, tails[i]) // the returned function reports the error
		inspect.Announce(t, s.wanted, s.registry)
	}
	return func(t target.Target) (partitionScan, error) { return narrowed(t, byName[[2]string{t.Dir, t.Name()}]) }
}
