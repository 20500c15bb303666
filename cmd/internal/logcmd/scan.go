package logcmd

import (
	"fmt"
	"regexp"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
)

// scan holds what a subcommand needs to read the selected records of one partition.
type scan struct {
	target   target.Target
	config   commitlog.Config
	wanted   inspect.CatOptions
	registry *schemas.Registry // nil without --decode
}

// scanEach evaluates the flags that select and decode records, and calls read for each partition under a progress bar.
func (o *options) scanEach(what string, args []string, in input, a catOptions, read func(scan) error) error {
	wanted, err := o.catFilter(a, in.zone)
	if err != nil {
		return err
	}
	registry, err := o.loadSchemas(a.decodeFlags, args, in)
	if err != nil {
		return err
	}
	bar := o.startProgress(what, in.targets)
	defer bar.end()
	wanted.Progress = bar.add
	return o.each(in.targets, func(t target.Target) error {
		config, _ := in.settings.Topic(t)
		return read(scan{t, config, wanted, registry})
	})
}

func (o *options) catFilter(a catOptions, zone *time.Location) (w inspect.CatOptions, err error) {
	if w.Range, err = o.bounds(a.from, a.to, zone); err != nil {
		return w, err
	}
	w.Committed, w.Control, w.Limit = a.isolation == "read_committed", a.control, a.limit
	w.Warn = func(text string) { fmt.Fprintln(o.env.Stderr, "warning:", text) }
	if a.key != "" {
		if w.Keys, err = regexp.Compile(a.key); err != nil {
			return w, fmt.Errorf("--key: %w", err)
		}
	}
	if a.grep != "" {
		if w.Grep, err = regexp.Compile(a.grep); err != nil {
			return w, fmt.Errorf("--grep: %w", err)
		}
	}
	return w, nil
}
