package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/output/logformat"
	"tidemark/internal/base/memlimit"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
	"tidemark/internal/security/secretfile"
)

const (
	defaultData   = "./tidemark-data"
	defaultListen = "127.0.0.1:9092"
	// stopTimeout is how long requests in flight may delay a shutdown.
	stopTimeout = 30 * time.Second

	logFormatFlag = "log-format"
)

const serveHelpFormat = `Serve runs a broker until it receives SIGTERM, SIGINT or SIGHUP, and then shuts it down
cleanly. A second signal, two or more seconds later, ends the process immediately, and the
logs are recovered at the next startup.

The data directory is a Kafka log directory (log.dirs). An empty directory is formatted
automatically. If another process is using the directory, the broker does not start.

A single node syncs each write before it acknowledges it. For bulk loads, use
--set log.flush.interval.ms=1000. A cluster keeps three replicas of each topic instead.

The broker reads Kafka's server.properties and warns about unknown configs. Values in --set
override --data and --listen, which override --config.

If one of several log directories is unusable (its disk has failed or is not mounted), it goes
offline and the broker serves the others. It comes back online when it works again. If it is
permanently lost, start once with --accept-lost-logs to recreate its partitions empty.

With --join, or with process.roles=broker and controller.quorum.bootstrap.servers or
controller.quorum.voters, the broker joins a Tidemark or Apache Kafka cluster.
With --controller, other nodes can join this one. With process.roles=controller, it is a
dedicated controller. Each node needs a unique node.id.

For a cluster that survives the loss of any node, run three nodes in combined mode (broker and
controller) and list all three in controller.quorum.voters. Start them in parallel: the first
startup needs all three, and later ones need two. A controller waits for the others
indefinitely.

With --read-only, the broker serves a copy, a snapshot or a mounted disk without writing to
it. Each DIR is a log directory, a partition directory, or a directory that contains partition
directories; the default is --data or log.dirs. If a DIR has a metadata log, topics get their
configs, ids and partition counts from it; otherwise defaults apply. Clients can fetch and
look up offsets by timestamp. Every write, including an offset commit, is rejected with an
authorization error. If a log needs repair before it can be read, it is repaired in memory.

The *-delete directories of deleted topics are served if you list them individually, or if
they are in a DIR that is not a log directory. "tidemark copy-topic" writes their records to a
cluster.

A DIR can also be a tiered storage bucket: s3://BUCKET/PREFIX, or a directory of such objects.
Append /TOPIC to serve one topic. The endpoint and keys come from --config or the AWS_
environment variables. If --config has the remote storage settings of a log directory, both
tiers are served as one log.

With --check, the command does not start the broker or change anything. It prints the warnings
and any error that startup with the same options would produce, and what it could not check.
If the node is stopped, it also prints what recovery would truncate, keep or mark in each partition.
In a cluster, it also connects to the other voters and brokers with these settings. A rejection
fails the check; peers that are down or starting are only listed as not reached.
Kafka or Tidemark may be running on the directories. Run it as the broker's user.

For tests, --temporary creates the log directory and deletes it after shutdown. It is --data,
which must not exist yet, or else a new directory in $TMPDIR. A crash or a second signal leaves
it behind. With --stop-on-stdin and a pipe as stdin, the broker stops when its parent exits.

With --test-defaults, groups rebalance without delay, internal topics have one partition, and a
single node creates __consumer_offsets before it is ready. Appends are not synced, and deleted
topics are kept for only a minute. --temporary implies it, and also starts retention without the
initial delay and syncs no files at all. Your own configs take precedence.

Tidemark-specific configs:
%s
Exit status: 0 after a clean shutdown, 1 on an error. With --check: 0 if the node can start, 1
if startup would fail or a peer rejects the node, 2 if startup would wait for a controller that
is not responding.`

// serveHelp builds the help text, which includes the description of each Tidemark-specific config.
func serveHelp() string {
	var keys strings.Builder
	for _, name := range config.TidemarkKeys().Names() {
		d := config.TidemarkKeys().Lookup(name)
		if d.Default != "" {
			name += " (default " + d.Default + ")"
		}
		fmt.Fprintf(&keys, "  %s\n%s", name, cli.WrapIndented(d.Doc, 6, 88))
	}
	return fmt.Sprintf(serveHelpFormat, keys.String())
}

const serveExample = `  tidemark serve
  tidemark serve --data /var/lib/kafka --listen 0.0.0.0:9092
  tidemark serve --config server.properties --set num.partitions=3
  tidemark serve --config server.properties --check
  tidemark serve --read-only /mnt/snapshot/kafka-logs
  tidemark serve --read-only /backup --point 42
  tidemark serve --read-only s3://my-bucket/cluster-1 --config server.properties
  tidemark serve --read-only /tmp/orders-0 /tmp/orders-1 --listen 127.0.0.1:9192

  # Node 1 of a three-node cluster. Run the same on kafka2 and kafka3 with their ids and hosts.
  tidemark serve --set node.id=1 --listen kafka1:9092 --controller kafka1:9093 \
    --set controller.quorum.voters=1@kafka1:9093,2@kafka2:9093,3@kafka3:9093`

// everyLevel disables level filtering in the handler, because the broker's loggers have their own levels.
const everyLevel = slog.Level(math.MinInt32)

type serveOptions struct {
	config, data, listen, level string
	controller, join            string
	format                      logformat.Format
	set                         []string
	readOnly, acceptStrays      bool
	acceptLostLogs, check       bool
	temporary, stopOnStdin      bool
	testDefaults                bool
	dirs                        []string // arguments of --read-only
	point                       cmdflags.PointNumber
	kafkaDefaults               bool // use Kafka's default log directory and listener
}

func serveCommand(env *cli.Env) *cobra.Command {
	var o serveOptions
	cmd := &cobra.Command{
		Use: "serve [--read-only DIR...]", Short: "Start a broker or controller", Long: serveHelp(), Example: serveExample,
		SuggestFor: []string{"start", "run", "broker"},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && !o.readOnly {
				// The argument is not quoted because it may be a password.
				return errors.New("unexpected argument: pass directories with --data or --read-only and a properties file " +
					"with --config, and write --set key=value without spaces around =")
			}
			o.dirs = args
			if o.temporary || o.stopOnStdin {
				return serveFixture(cmd.Context(), env, o)
			}
			return serve(cmd.Context(), env, o)
		},
	}
	cmd.SetFlagErrorFunc(func(_ *cobra.Command, err error) error {
		text, _, _ := strings.Cut(err.Error(), " in -") // what follows may hold a password
		return errors.New(text)
	})
	f := cmd.Flags()
	f.StringVar(&o.config, "config", "", "server.properties `file` to start from")
	f.StringVar(&o.data, "data", "", "log `directory` (log.dirs), or a comma-separated list (default "+defaultData+")")
	f.StringVar(&o.listen, "listen", "", "`HOST:PORT` to listen on (default "+defaultListen+")")
	f.StringVar(&o.controller, "controller", "", "run as a controller, and listen for other nodes on `HOST:PORT`")
	f.StringVar(&o.join, "join", "", "run as a broker in the cluster that has a controller at `HOST:PORT`")
	f.StringArrayVar(&o.set, "set", nil, "set a config, as in `key=value`; may be repeated")
	f.BoolVar(&o.readOnly, "read-only", false, "serve the DIRs without changing anything in them")
	o.point.AddTo(cmd)
	f.BoolVar(&o.check, "check", false, "report startup warnings and errors without starting or changing anything")
	f.BoolVar(&o.temporary, "temporary", false, "create a new log directory, and delete it after shutdown")
	f.BoolVar(&o.testDefaults, "test-defaults", false, "use defaults that keep tests fast; implied by --temporary")
	f.BoolVar(&o.stopOnStdin, "stop-on-stdin", false, "shut down when stdin is closed or has input")
	f.BoolVar(&o.acceptStrays, "accept-strays", false,
		"rename partition directories that are not in the metadata to *-stray instead of refusing to start")
	f.BoolVar(&o.acceptLostLogs, "accept-lost-logs", false,
		"start once without log or partition directories that are permanently lost, and recreate the partitions empty")
	f.StringVar(&o.level, "log-level", "info", "lowest level to log to stderr: debug, info, warn or error")
	f.StringVar((*string)(&o.format), logFormatFlag, "",
		"`format` of the lines on stderr: text or json (default $"+logformat.Variable+", or else text)")
	return cmd
}

// serve runs the broker that the options describe or, with --check, only checks whether it could start.
func serve(ctx context.Context, env *cli.Env, o serveOptions) error {
	merged, err := o.settings()
	if err != nil && o.check {
		return reportCheck(env, o, broker.CheckResult{}, err)
	} else if err != nil {
		return err
	}
	var level slog.Level
	if err := level.UnmarshalText([]byte(o.level)); err != nil {
		return fmt.Errorf("--log-level %q is not valid: use debug, info, warn or error", o.level)
	}
	if err := o.format.Check(); err != nil {
		return err
	}
	logger := o.format.Logger(env.Stderr, everyLevel)
	if level <= slog.LevelWarn {
		merged.warn(logger, o.config)
	}
	options := broker.Options{Properties: merged.properties, LostGuards: merged.lost, Logger: logger, LogLevel: level,
		AcceptStrays: o.acceptStrays, AcceptLostLogs: o.acceptLostLogs, RestorePoint: int(o.point)}
	o.adaptToTests(&options)
	if o.readOnly {
		options.ReadOnly = o.dirs
		if len(o.dirs) == 0 {
			options.ReadOnly = merged.readOnlyDirs()
		}
	}
	if o.check {
		return checkStart(ctx, env, o, options)
	}
	started := false
	err = runBroker(ctx, env, options, func(*broker.Broker) { started = true })
	if started {
		return err
	}
	return explainStart(err, o.readOnly, config.LogDirs(merged.properties))
}

// newLogger returns the logger for commands without a --log-format flag.
func newLogger(env *cli.Env) *slog.Logger { return logformat.Format("").Logger(env.Stderr, everyLevel) }

// runBroker runs a broker until a signal arrives, the broker fails or ctx ends. It calls ready once the broker accepts
// clients. A signal during startup cancels it, which is not an error.
func runBroker(ctx context.Context, env *cli.Env, options broker.Options, ready func(*broker.Broker)) error {
	if err := checkNewLogDirs(options); err != nil {
		return err
	}
	secretfile.RestrictNewFiles()
	defer showRole(options.Properties)()
	options.Logger = cmp.Or(options.Logger, newLogger(env))
	options.Version = versionText(buildInfo())
	options.SystemProperties = jaas.SystemProperties(os.Getenv("KAFKA_OPTS"))
	options.Heap = memlimit.Runtime{}
	received := make(chan os.Signal, 2)
	signal.Notify(received, cli.StopSignals()...)
	defer close(received)
	defer signal.Stop(received)
	signals := dropDuplicateSignals(received)

	startCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	b, err := startUnlessSignalled(startCtx, cancel, signals, options)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		_, _ = fmt.Fprintln(env.Stdout, "tidemark was stopped before it was ready")
		return nil
	}
	if err != nil {
		return err
	}
	_, _ = fmt.Fprint(env.Stdout, readyText(b))
	ready(b)
	signalsToExit := 1
	select {
	case <-signals:
	case <-b.Failed():
	case <-startCtx.Done(): // ctx ended, or a signal arrived just as startup finished
		if ctx.Err() != nil {
			signalsToExit = 2 // the first may have the same cause as the end of ctx
		}
	}
	return stopBroker(ctx, b, signals, signalsToExit)
}

// readyText lists the addresses of the listeners and the web UI. Programs parse its first line and may then close the
// pipe, so the text must be written in one call: a second write would kill the broker with SIGPIPE.
func readyText(b *broker.Broker) string {
	text := "tidemark is ready on " + strings.Join(b.Addresses(), ", ") + "\n"
	if page := b.WebURL(); page != "" {
		text += "the web UI is at " + page + "\n"
	}
	return text
}

// duplicateSignalWindow is the period in which further signals count as duplicates of the first. timeout(1) signals
// both its child and the process group, and systemd may follow SIGTERM with SIGHUP.
const duplicateSignalWindow = 2 * time.Second

// dropDuplicateSignals forwards the first signal, and the next one that is not a duplicate of it.
func dropDuplicateSignals(received <-chan os.Signal) <-chan os.Signal {
	signals := make(chan os.Signal, 2)
	go func() {
		var first time.Time
		for s := range received {
			if first.IsZero() {
				first = time.Now()
				signals <- s
			} else if time.Since(first) >= duplicateSignalWindow {
				signals <- s
				return
			}
		}
	}()
	return signals
}

// startUnlessSignalled starts the broker. One signal cancels startup, and a second one ends the process.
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

// stopBroker shuts the broker down cleanly, even if ctx has ended. If signalsToExit more signals arrive in the
// meantime, the process exits at once with status 1.
func stopBroker(ctx context.Context, b *broker.Broker, signals <-chan os.Signal, signalsToExit int) error {
	go func() {
		for range signalsToExit {
			<-signals
		}
		os.Exit(1)
	}()
	stopping, cancel := context.WithTimeout(context.WithoutCancel(ctx), stopTimeout)
	defer cancel()
	return b.Stop(stopping)
}
