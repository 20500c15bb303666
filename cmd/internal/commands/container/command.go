package container

import (
	"context"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/output/logformat"
	"tidemark/internal/broker"
)

// Runner runs a broker until a signal arrives or ctx ends. It calls ready once the broker accepts clients.
type Runner func(ctx context.Context, env *cli.Env, o broker.Options, ready func(*broker.Broker)) error

type commands struct {
	env *cli.Env
	log *slog.Logger
	run Runner
}

// Command returns "tidemark container". It is hidden because only the scripts of the image call it.
func Command(env *cli.Env, run Runner) *cobra.Command {
	c := &commands{env: env, log: logformat.Format("").Logger(env.Stderr, slog.LevelInfo), run: run}
	root := &cobra.Command{Use: "container", Short: "Commands for the scripts of the container image", Hidden: true}
	add := func(use, short string, args cobra.PositionalArgs, run func(context.Context, string) error) {
		root.AddCommand(&cobra.Command{Use: use, Short: short, Args: args, RunE: func(cmd *cobra.Command, _ []string) error {
			return run(cmd.Context(), cmd.Flags().Arg(0))
		}})
	}
	add("start [FILE]", "Start the broker from environment variables; FILE overrides them", cobra.MaximumNArgs(1), c.start)
	add("configure FILE", "Write the settings from environment variables to FILE", cobra.ExactArgs(1), c.configure)
	add("advertise LISTENERS", "Change the advertised listeners in ZooKeeper mode", cobra.ExactArgs(1), c.advertise)
	add("zookeeper-server-start FILE", "Keep ZooKeeper's port open", cobra.ExactArgs(1), c.holdZooKeeperPort)
	root.AddCommand(&cobra.Command{Use: "storage ARGUMENT...", DisableFlagParsing: true, RunE: c.storage,
		Short: "Run kafka-storage, and let formatted log directories keep their cluster id"})
	root.AddCommand(netcatCommand(env), cubCommand())
	return root
}

// configure writes the translated settings to a file. It leaves the warnings to start, which runs next.
func (c *commands) configure(ctx context.Context, file string) error {
	s, err := c.load(ctx, "")
	if err != nil {
		return err
	}
	return os.WriteFile(file, formatProperties(s.properties), 0o600)
}
