package logcmd

import (
	"golang.org/x/sync/errgroup"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

// concurrentLookups is high because the lookups of many partitions share their requests.
const concurrentLookups = 1024

func (o *options) findInCluster(in input, q inspect.Query, explain bool) error {
	var explanations []scanExplanation
	defer func() { o.printExplanations(explanations, o.json) }()
	bar := o.startProgress("find", in.targets)
	defer bar.end()

	lookups, position := make([]*inspect.ClusterLookup, len(in.targets)), map[string]int{}
	var running errgroup.Group
	running.SetLimit(concurrentLookups)
	for i, t := range in.targets {
		position[t.Name()] = i
		running.Go(func() error {
			lookups[i] = inspect.StartLookup(t, t.Source.(inspect.Leader), q)
			return nil
		})
	}
	_ = running.Wait() // Finish returns the errors
	return o.printLookups(in, q, func(t target.Target) (*inspect.FindResult, error) {
		lookup := lookups[position[t.Name()]]
		lookups[position[t.Name()]] = nil // so that its record is freed
		f, err := lookup.Finish(bar.add)
		if explain {
			explanations = append(explanations, explainScan(t, &lookup.Usage, nil))
		}
		return f, err
	})
}
