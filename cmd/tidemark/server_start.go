package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/container"
	"tidemark/internal/broker"
)

const (
	serverStartName  = "kafka-server-start"
	serverStartUsage = "USAGE: " + serverStartName + " [-daemon] server.properties [--override property=value]*"
)

// serverStartTool is serve with the command line and the defaults of Kafka's start script.
var serverStartTool = cli.Tool{
	Name:  serverStartName,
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
	if len(args) == 0 {
		fmt.Fprintln(env.Stdout, serverStartUsage)
		return &cli.Exit{Code: 1}
	}
	daemon := args[0] == "-daemon"
	if daemon {
		args = args[1:]
	}
	if slices.Contains(args, "--version") {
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
	if daemon {
		return startInBackground(args)
	}
	from.warn(newLogger(env), o.config)
	// The broker refuses an id that is not a number.
	id, _ := strconv.Atoi(strings.TrimSpace(cmp.Or(from.properties["node.id"], from.properties["broker.id"], "1")))
	return runBroker(ctx, env, broker.Options{Properties: from.properties, LogLevel: slog.LevelInfo},
		func(*broker.Broker) { container.Announce(env, int32(id)) })
}

// startInBackground runs the broker in a session of its own. Like Kafka's script, it does not wait for the start.
func startInBackground(args []string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	dir := cmp.Or(os.Getenv("LOG_DIR"), ".")
	_ = os.MkdirAll(dir, 0o755) // opening the file reports the problem
	out, err := os.OpenFile(filepath.Join(dir, "kafkaServer.out"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o640)
	if err != nil {
		return fmt.Errorf("cannot write the broker's output; set LOG_DIR to a writable directory: %w", err)
	}
	defer out.Close()
	child := exec.Cmd{Path: binary, Args: append([]string{"tidemark", serverStartName}, args...), Stdout: out,
		Stderr: out, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := child.Start(); err != nil {
		return err
	}
	return child.Process.Release()
}

// parseServerStart never quotes an argument in an error, because it may hold a password.
func parseServerStart(args []string) (serveOptions, error) {
	o := serveOptions{kafkaDefaults: true}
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
