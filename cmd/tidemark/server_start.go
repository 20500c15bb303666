package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/container"
	"tidemark/internal/broker"
)

const serverStartUsage = "usage: kafka-server-start server.properties [--override key=value]…"

// serverStartTool is serve with the command line and the defaults of Kafka's start script.
var serverStartTool = cli.Tool{
	Name:  "kafka-server-start",
	Short: "Start the broker from a server.properties file",
	Run: func(ctx context.Context, env *cli.Env, args []string) int {
		return exitStatus(env, serverStart(ctx, env, args))
	},
	Options: func() *cli.Parser {
		p := new(cli.Parser)
		p.Text("override", "key=value", "Override a setting of the file; may be repeated.")
		p.AddHelp()
		return p
	},
}

func serverStart(ctx context.Context, env *cli.Env, args []string) error {
	if len(args) == 1 && args[0] == "--version" {
		_, err := fmt.Fprintln(env.Stdout, cli.Version)
		return err
	}
	o, err := parseServerStart(args)
	if err != nil {
		return err
	}
	from, err := o.settings()
	if err != nil {
		return err
	}
	from.warn(newLogger(env), o.config)
	// The broker refuses an id that is not a number.
	id, _ := strconv.Atoi(strings.TrimSpace(cmp.Or(from.properties["node.id"], from.properties["broker.id"], "1")))
	return runBroker(ctx, env, broker.Options{Properties: from.properties, LogLevel: slog.LevelInfo},
		func(*broker.Broker) { container.Announce(env, int32(id)) })
}

// parseServerStart never quotes an argument in an error, because it may hold a password.
func parseServerStart(args []string) (serveOptions, error) {
	o := serveOptions{kafkaDefaults: true}
	if len(args) > 0 && args[0] == "-daemon" {
		return o, errors.New("-daemon is not supported: use the systemd service, or end the command with &")
	}
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return o, errors.New(serverStartUsage)
	}
	o.config = args[0]
	for i := 1; i < len(args); i++ {
		option, pair, joined := strings.Cut(args[i], "=")
		if option == "--override" && !joined && i+1 < len(args) {
			i++
			pair = args[i]
		}
		if option != "--override" || strings.Index(pair, "=") < 1 {
			return o, fmt.Errorf("argument %d is not valid\n%s", i+1, serverStartUsage)
		}
		o.set = append(o.set, pair)
	}
	return o, nil
}
