package logcmd

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/client/tieredcluster"
	"tidemark/cmd/internal/commands/rescuerun"
	"tidemark/internal/offline/mount"
	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verifybucket"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
)

// The file in TIDEMARK_COMMAND_CONFIG never supplies the address for verify and repair, because the cluster has to be
// the one that owns the bucket.

const bucketHelp = `For tiered storage, specify the bucket (s3://BUCKET/PREFIX or a directory of objects) and a
source of remote log metadata: all log directories of a single node, or --bootstrap-server for
a running node or cluster. With such a source, the bucket can also come from --config.`

// bucketFlags are the flags with which verify and repair check a bucket.
type bucketFlags struct {
	verifybucket.Options
	cluster  cli.Connection
	settings cli.Properties // nil unless the remote log metadata comes from a cluster
}

func (f *bucketFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.cluster.Bootstrap, "bootstrap-server", "",
		"`HOST:PORT` of a broker to read remote log metadata from")
	c.Flags().StringVar(&f.cluster.File, "command-config", "", "`FILE` with client settings for --bootstrap-server")
	c.Flags().DurationVar(&f.MinAge, "min-age", verifybucket.DefaultMinAge,
		"`DURATION` after which an object without remote log metadata is considered abandoned")
	c.Flags().BoolVar(&f.Deep, "deep", false, "download the remote segments, and check their batches and indexes")
	cmdflags.NoFiles(c, "bootstrap-server", "min-age")
	c.Args = func(c *cobra.Command, args []string) error {
		if f.cluster.Bootstrap != "" || f.cluster.File != "" {
			return nil
		}
		return requireDirs(c, args)
	}
}

// loadSettings never takes the address from the default config file, because the objects of a bucket look abandoned to
// any cluster but its own.
func (f *bucketFlags) loadSettings(env *cli.Env, args []string) (err error) {
	if slices.ContainsFunc(args, func(arg string) bool { return !strings.Contains(arg, "://") }) {
		f.cluster.NoDefault = true
	}
	if f.cluster.Bootstrap != "" || f.cluster.File != "" && len(args) == 0 {
		f.settings, err = f.cluster.Load(env)
	} else if f.cluster.File != "" {
		env.Advise("warning: with a directory or bucket, --command-config has no effect without --bootstrap-server")
	}
	return err
}

// findBucket sets the store and the filters of f, and returns the arguments that are not buckets. f.Store stays nil if
// there is no bucket to check.
func (o *options) findBucket(ctx context.Context, args []string, f *bucketFlags) (dirs []string, err error) {
	if err := f.loadSettings(o.Env, args); err != nil {
		return nil, err
	}
	dirs = slices.DeleteFunc(slices.Clone(args), o.IsBucket)
	var location *mount.Location
	switch buckets := len(args) - len(dirs); {
	case f.MinAge < 0:
		return nil, errors.New("--min-age must not be negative")
	case buckets > 1:
		return nil, errors.New("specify one bucket; --topic selects several of its topics")
	case buckets == 1:
		if location, err = o.openBucket(ctx, args[slices.IndexFunc(args, o.IsBucket)]); err != nil {
			return nil, err
		}
		f.Store = location.Store
	case f.settings != nil || len(target.LogDirs(o.FS, dirs)) > 0:
		if f.Store, err = o.configuredStore(); err != nil && f.settings == nil {
			fmt.Fprintf(o.Env.Stderr, "warning: remote storage is not checked: %v\n", err)
			return dirs, nil
		}
	}
	if err == nil && f.Store == nil && (f.settings != nil || f.Deep || len(f.Forget) > 0) {
		err = errors.New("no bucket was specified: pass its address, or the broker's server.properties as --config")
	}
	if err != nil || f.Store == nil {
		return dirs, err
	}
	f.Wanted = func(id tier.PartitionID) bool {
		return o.wantedNumber(id.Partition) && (location == nil || location.HasPartition(id.Partition))
	}
	f.WantedTopic, err = o.topicsOf(location)
	return dirs, err
}

// topicsOf returns a filter that combines --topic with a bucket location, which may be nil. It returns nil if they
// select all topics.
func (o *options) topicsOf(location *mount.Location) (func(catalog.Topic) bool, error) {
	if _, err := o.topics.Match(""); err != nil || len(o.topics) == 0 && (location == nil || location.AllTopics()) {
		return nil, err
	}
	return func(t catalog.Topic) bool {
		return (location == nil || location.HasTopic(t)) &&
			(o.topics.Selects(t.Name) || slices.Contains(o.topics, t.String()))
	}, nil
}

// checkBucket checks the bucket of f and calls fn with the result. If apply is set, the log directories stay locked
// until fn returns.
func (o *options) checkBucket(ctx context.Context, dirs []string, f bucketFlags, apply bool,
	fn func(*verifybucket.Result) error) error {
	run := func(source verifybucket.Source) error {
		f.Source = source
		f.Now = o.Env.Now()
		f.Progress = o.BytesProgress
		f.History = o.history
		result, err := verifybucket.Run(ctx, f.Options)
		if err != nil {
			return err
		}
		for _, err := range result.Unchecked {
			fmt.Fprintln(o.Env.Stderr, "warning:", err)
		}
		if result.Deleted > 0 {
			fmt.Fprintf(o.Env.Stderr, "note: skipped %s that retention or a lifecycle rule deleted during the check\n",
				numFmt.Count(result.Deleted, "remote segment"))
		}
		if len(dirs) == 0 && result.Summary.Partitions+len(result.Findings) == 0 && o.filterText() != "" {
			return errors.New("no partition in the bucket" + o.filterText() + "; tidemark log ls lists them")
		}
		return fn(result)
	}
	if f.settings != nil {
		admin, err := o.connect(f)
		if err != nil {
			return err
		}
		defer admin.Close()
		if apply {
			f.cluster.Announce(o.Env, f.settings["bootstrap.servers"])
		}
		return run(tieredcluster.Source{Admin: admin})
	}
	if dirs := target.LogDirs(o.FS, dirs); len(dirs) > 0 {
		settings, err := o.config.Settings(o.Env, o.FS)
		if err != nil {
			return err
		}
		fsys := rescuerun.WritableFS(o.Console, o.FS, apply)
		return rescue.WithSource(ctx, dirs, rescue.Options{FS: fsys, Clock: o.Env.Now, Zone: time.UTC,
			Settings: settings, Apply: apply, Report: func(any) {}, Progress: o.BytesProgress}, rand.Reader, run)
	}
	return run(nil)
}

func (o *options) connect(f bucketFlags) (admin *cli.Admin, err error) {
	if admin, err = cli.NewAdmin(o.Env, f.settings); err != nil {
		if failure := cli.AsFailure(err); failure.Cause != nil {
			err = failure.Cause
		}
		return nil, fmt.Errorf("--bootstrap-server %s: %w", f.settings["bootstrap.servers"], err)
	}
	return admin, nil
}

// remoteVerdict describes what was checked in a bucket.
func remoteVerdict(s *verifybucket.Summary) string {
	text := []string{numFmt.Count(int64(s.Segments), "remote segment") + " of " +
		numFmt.Count(int64(s.Partitions), "partition") + " checked"}
	if s.Deep {
		text[0] += ", with " + numFmt.Count(s.Records, "record")
	} else {
		text[0] += ", but not read (--deep)"
	}
	if s.LeftOut > 0 {
		text = append(text, numFmt.Count(int64(s.LeftOut), "remote segment")+" with records that are not in the logs")
	}
	if alone := s.Partitions - s.Compared; alone > 0 {
		text = append(text, numFmt.Count(int64(alone), "partition")+" without remote log metadata")
	}
	return strings.Join(text, "; ")
}
