package logcmd

import (
	"fmt"

	"tidemark/internal/inspect"
)

func (o *options) exportParquet(args []string, in input, a catOptions, out string) error {
	wanted, err := o.catFilter(a, in.zone)
	if err != nil {
		return err
	}
	registry, err := o.loadSchemas(a.decodeFlags, args, in)
	if err != nil {
		return err
	}
	bar := o.startProgress("export", in.targets)
	defer bar.end()
	wanted.Progress = bar.add
	return o.each(in.targets, func(t inspect.Target) error {
		cfg, _ := in.settings.Topic(t)
		s, err := inspect.ExportParquet(o.fs, t, cfg, wanted, registry, out)
		if err != nil {
			return fmt.Errorf("export %s: %w", t.Name(), err)
		}
		if o.json {
			return o.emit(s)
		}
		fmt.Fprintf(o.env.Stdout, "%s: %s, %s", s.File, counted(s.Records, "record"), inspect.FormatBytes(s.Bytes))
		if s.Undecoded > 0 {
			fmt.Fprintf(o.env.Stdout, "; %s not decoded", counted(s.Undecoded, "key or value", "keys or values"))
		}
		fmt.Fprintln(o.env.Stdout)
		return nil
	})
}
