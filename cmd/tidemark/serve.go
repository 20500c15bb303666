package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/vfs"
)

// What serve uses when neither an option nor the properties say otherwise.
const (
	defaultData   = "./tidemark-data"
	defaultListen = "127.0.0.1:9092"
	// stopTimeout is how long requests in flight may take at a stop.
	stopTimeout = 30 * time.Second
)

const serveHelp = `Serve starts a broker in this process and runs until SIGTERM, SIGINT or SIGHUP, which
stop it in good order. A second signal ends it at once; the next start recovers.

The data directory is a Kafka log directory (log.dirs). One that is empty is made
ready without a separate format step; one that another process holds is refused.

Configuration is Kafka's: the keys of a server.properties file are honoured, unknown
ones are named in a warning. --set wins over --data and --listen, these over --config.

One of several log directories that cannot be used (a dead disk, one that is not
mounted) is offline, and the others are served. It is taken in when it can be used
again. One that is gone for good takes its partitions along: start once with
--accept-lost-logs, and they are there again, empty.

With --read-only the DIRs (without any, those of --data or log.dirs) are only read:
log directories, folders that hold partitions' folders, or partitions' folders, of a
copy, a snapshot or a mounted disk. Topics have the configs, ids and numbers of partitions
that a metadata log in one of the DIRs knows; without one, the defaults. All clients can
read and look up by time; whatever would change something is refused as not authorized,
commits of offsets too. What must be mended to be read is mended in memory.

Tidemark's own keys:
  tidemark.admin.listener   HOST:PORT of /metrics, /ready and /live (empty: none)
  tidemark.api.versions     wide (old clients too) or kafka (as Kafka 4.3.1)
  tidemark.lookup.slow.ms   log look-ups by time that take this long (-1: never)
  tidemark.memory.bytes     memory for requests and caches
  tidemark.open.files       open log and index files at most (half of ulimit -n)
  tidemark.scrub.interval.ms, tidemark.scrub.sealed.interval.ms, tidemark.scrub.bytes.per.second
                            how often and how fast all segments are read and checked
  tidemark.without.guards   keys that ask for protection which is not built (an authorizer,
                            SSL, SASL, …); without them here the broker does not start

Exit status: 0 after a stop by a signal, 1 on an error.`

const serveExample = `  tidemark serve
  tidemark serve --data /var/lib/kafka --listen 0.0.0.0:9092
  tidemark serve --config server.properties --set num.partitions=3
  tidemark serve --read-only /mnt/snapshot/kafka-logs
  tidemark serve --read-only /tmp/orders-0 /tmp/orders-1 --listen 127.0.0.1:9192`

// everyLevel lets everything through: the broker's loggers have levels of their own.
const everyLevel = slog.Level(math.MinInt32)

// serveOptions are the options of serve.
type serveOptions struct {
	config, data, listen, level string
	set                         []string
	readOnly, acceptStrays      bool
	acceptLostLogs              bool
	dirs                        []string // with readOnly
}

func serveCommand(env *cli.Env) *cobra.Command {
	var o serveOptions
	cmd := &cobra.Command{
		Use: "serve [--read-only DIR...]", Short: "Start the broker", Long: serveHelp, Example: serveExample,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && !o.readOnly {
				return errors.New("directories are given with --data, or with --read-only, and --set takes key=value without " +
					"blanks around =") // the argument is not quoted: it may be a password
			}
			o.dirs = args
			return serve(cmd.Context(), env, o)
		},
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		text, _, _ := strings.Cut(err.Error(), " in -") // what follows may hold a password
		return errors.New(text)
	})
	f := cmd.Flags()
	f.StringVar(&o.config, "config", "", "server.properties `file` to start from")
	f.StringVar(&o.data, "data", "", "log `directory` (log.dirs); several with commas (default "+defaultData+")")
	f.StringVar(&o.listen, "listen", "", "`HOST:PORT` to listen on (default "+defaultListen+")")
	f.StringArrayVar(&o.set, "set", nil, "set a config, as in `key=value`; may be repeated")
	f.BoolVar(&o.readOnly, "read-only", false, "serve the DIRs without changing anything in them")
	f.BoolVar(&o.acceptStrays, "accept-strays", false,
		"in the first start on a directory that Kafka used: let folders of partitions that its metadata does not know be "+
			"renamed -stray")
	f.BoolVar(&o.acceptLostLogs, "accept-lost-logs", false,
		"start once without log directories that are gone for good: their partitions are made again, empty")
	f.StringVar(&o.level, "log-level", "info", "what is logged to stderr: debug, info, warn or error")
	return cmd
}

func serve(ctx context.Context, env *cli.Env, o serveOptions) error {
	from, err := o.settings()
	if err != nil {
		return err
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.level)); err != nil {
		return fmt.Errorf("--log-level %q: want debug, info, warn or error", o.level)
	}
	logger := slog.New(slog.NewTextHandler(env.Stderr, &slog.HandlerOptions{Level: everyLevel}))
	if level <= slog.LevelWarn {
		from.warn(logger, o.config)
	}
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, stopSignals()...)
	defer signal.Stop(signals)

	starting, cancel := context.WithCancel(ctx)
	defer cancel()
	options := broker.Options{Properties: from.properties, LostGuards: from.lost, Logger: logger, LogLevel: level,
		Version: versionText(buildInfo()), AcceptStrays: o.acceptStrays, AcceptLostLogs: o.acceptLostLogs}
	if o.readOnly {
		if options.ReadOnly = o.dirs; len(o.dirs) == 0 {
			options.ReadOnly = broker.LogDirs(from.properties)
		}
	}
	b, err := startUnlessSignalled(starting, cancel, signals, options)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		_, _ = fmt.Fprintln(env.Stdout, "tidemark was stopped before it was ready")
		return nil
	}
	if err != nil {
		return explainStart(err, o.readOnly, broker.LogDirs(from.properties))
	}
	_, _ = fmt.Fprintf(env.Stdout, "tidemark is ready on %s\n", strings.Join(b.Addresses(), ", "))
	select {
	case <-signals:
	case <-starting.Done(): // a signal came at the end of the start
	}
	return stopBroker(ctx, b, signals)
}

// stopSignals are the signals that stop the broker. With nohup a terminal that is closed does not.
func stopSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// startUnlessSignalled starts the broker; a signal meanwhile gives up, a second one ends the process.
func startUnlessSignalled(ctx context.Context, cancel func(), signals <-chan os.Signal, o broker.Options) (
	*broker.Broker, error) {
	started := make(chan struct{})
	defer close(started)
	go func() {
		select {
		case <-signals:
			cancel()
		case <-started:
			return
		}
		select {
		case <-signals:
			os.Exit(1)
		case <-started:
		}
	}()
	return broker.Start(ctx, o)
}

func buildInfo() *debug.BuildInfo {
	info, _ := debug.ReadBuildInfo()
	return info
}

func stopBroker(ctx context.Context, b *broker.Broker, signals <-chan os.Signal) error {
	go func() {
		<-signals
		os.Exit(1)
	}()
	stopping, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	return b.Stop(stopping)
}

// explainStart adds to an error of the start what to do about it.
func explainStart(err error, readOnly bool, dirs []string) error {
	var locked *vfs.LockedError
	switch {
	case errors.As(err, new(*broker.RefusedError)): // it says so itself
	case errors.As(err, &locked) && readOnly:
		return fmt.Errorf("%w\nanother broker runs on this directory (process %d): stop it, or serve a copy", err, locked.PID)
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission) && !readOnly:
		return fmt.Errorf("%w\nto read it without writing: %s", err, broker.ReadOnlyCommand(dirs))
	case errors.As(err, &locked) && locked.PID != 0:
		return fmt.Errorf("%w\nanother broker runs on this directory (process %d): stop it, or give another --data",
			err, locked.PID)
	case errors.Is(err, syscall.EADDRINUSE):
		return fmt.Errorf("%w\nanother program listens there: stop it, or give another --listen", err)
	}
	return err
}
