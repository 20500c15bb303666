package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/container"
	"tidemark/cmd/internal/output/logformat"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
)

const (
	serverStartName      = "kafka-server-start"
	serverStartArguments = "server.properties [--override property=value]*"
)

// serverStartTool runs a broker with the command line, defaults and errors of kafka-server-start.sh.
var serverStartTool = cli.Tool{
	Name:  serverStartName,
	Short: "Start the broker from a server.properties file",
	Run:   serverStart,
	Options: func() *cli.Parser {
		p := serverStartParser()
		p.Flag("help", "Print usage information.")
		return p
	},
}

func serverStartParser() *cli.Parser {
	p := new(cli.Parser)
	p.Text("override", "", "Optional property that should override values set in server.properties file (e.g. Key=value)")
	p.Flag("version", "Print version information and exit.")
	return p
}

func serverStart(ctx context.Context, env *cli.Env, args []string) int {
	switch {
	case len(args) == 0:
		fmt.Fprintln(env.Stdout, "USAGE:", serverStartName, "[-daemon]", serverStartArguments)
		return 1
	case args[0] == "-daemon":
		return exitStatus(env, startInBackground(env, args[1:]))
	case slices.Contains(args, "--version") && !slices.Contains(args, "--help"):
		fmt.Fprintln(env.Stdout, cli.Version)
		return 0
	}
	loaded, err := loadServer(env, args)
	if err != nil {
		return serverStartParser().Finish(env, err, func(f *cli.Failure) { logFatal(env, "", f) })
	}
	// The broker rejects an id that is not a number.
	id, _ := strconv.Atoi(strings.TrimSpace(cmp.Or(loaded.properties["node.id"], loaded.properties["broker.id"], "1")))
	started := false
	options := broker.Options{Properties: loaded.properties, LogLevel: slog.LevelInfo}
	err = runBroker(ctx, env, options, func(*broker.Broker) {
		started = true
		container.PrintStartupLines(env, int32(id))
	})
	if started || err == nil {
		return exitStatus(env, err)
	}
	if errors.As(err, new(*config.Error)) {
		logFatal(env, "", cli.ConfigFailure(err))
	} else {
		logFatal(env, " during startup.", cli.AsFailure(err))
	}
	return 1
}

// logFatal writes to standard output, because a Kafka server logs there.
func logFatal(env *cli.Env, when string, f *cli.Failure) {
	out := logformat.ErrorWriter(env.Stdout)
	cli.Log(out, env.Now(), "ERROR", "kafka.Kafka$", "Exiting Kafka due to fatal exception"+when)
	fmt.Fprint(out, f.Trace())
}

// loadServer returns the settings that a command line asks for.
func loadServer(env *cli.Env, args []string) (settings, error) {
	o, err := parseServerStart(args)
	if err != nil {
		return settings{}, err
	}
	loaded, err := o.settings()
	if err != nil {
		return loaded, cli.BadArgument("%s", err)
	}
	loaded.warn(newLogger(env), o.config)
	return loaded, checkFormatted(env, loaded.properties)
}

// checkFormatted refuses, as Kafka does, to start a node without any formatted directory: its disk may not be mounted.
// A file without process.roles was not written for Kafka, so it gets the automatic formatting of serve.
func checkFormatted(env *cli.Env, given map[string]string) error {
	props, err := provider.Resolve(given, provider.LocalSystem())
	if err != nil {
		return cli.ConfigFailure(err)
	}
	dirs := append(config.LogDirs(props), config.Trim(props["metadata.log.dir"]))
	if props["process.roles"] == "" || slices.ContainsFunc(dirs, mayBeFormatted) {
		return nil
	}
	config.FillDefaults(props)
	if _, err := config.NewNode(props); err != nil { // Kafka reports config errors first
		return cli.ConfigFailure(err)
	}
	env.Advise("%s is not formatted: run kafka-storage format, or use tidemark serve --config, which formats it", dirs[0])
	return cli.Fail("java.lang.RuntimeException", "No readable meta.properties files found.")
}

// startInBackground runs the broker in a session of its own. Like Kafka's script, it does not wait for startup, and
// it succeeds even if the arguments are wrong.
func startInBackground(env *cli.Env, args []string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	out, err := newDaemonOutput()
	if err != nil {
		return fmt.Errorf("cannot write the broker's output; set LOG_DIR to a writable directory: %w", err)
	}
	defer out.Close()
	if len(args) == 0 || args[0] == "-daemon" { // the child would fork again
		args = []string{"--help"}
	}
	if _, err := parseServerStart(args); err != nil {
		env.Advise("the broker will not start with these arguments: see %s", out.Name())
	}
	child := exec.Cmd{Path: binary, Args: append([]string{"tidemark", serverStartName}, args...), Stdout: out,
		Stderr: out, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	if err := child.Start(); err != nil {
		return err
	}
	return child.Process.Release()
}

// newDaemonOutput creates an empty file, because scripts search it for the "started" line. The previous output is kept,
// since the broker has no other log.
func newDaemonOutput() (*os.File, error) {
	name := filepath.Join(os.Getenv("LOG_DIR"), "kafkaServer.out")
	_ = os.MkdirAll(filepath.Dir(name), 0o755) // opening the file reports the problem
	if info, err := os.Lstat(name); err == nil && info.Mode().IsRegular() {
		_ = os.Rename(name, name+".1") // on failure, the file is overwritten, as in Kafka
	}
	return os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|os.O_APPEND, 0o640)
}

// parseServerStart parses the arguments of kafka-server-start, of which there must be at least one. It takes the first
// as the properties file, even if it looks like an option.
func parseServerStart(args []string) (serveOptions, error) {
	o := serveOptions{kafkaDefaults: true, config: cmp.Or(args[0], ".")}
	if slices.Contains(args, "--help") {
		return o, cli.Usagef("USAGE: java [options] kafka.Kafka %s", serverStartArguments)
	}
	if info, err := os.Stat(o.config); errors.Is(err, fs.ErrNotExist) {
		return o, cli.Fail("java.nio.file.NoSuchFileException", "%s", o.config)
	} else if err == nil && info.IsDir() {
		return o, cli.Fail("java.io.IOException", "Is a directory")
	}
	p := serverStartParser()
	if err := p.Parse(args[1:]); err != nil {
		return o, err
	}
	if stray := p.Positional(); len(stray) > 0 {
		return o, cli.Usagef("Found non argument parameters: %s", withoutSecrets(stray))
	}
	for _, pair := range p.Options()[0].Values() {
		// Drop an unknown key without a value. It has no effect and may be a password, which a warning would print.
		if key, value, found := strings.Cut(pair, "="); key != "" && (found || config.Suggest(key) == key) {
			o.set = append(o.set, key+"="+value)
		}
	}
	return o, nil
}

// withoutSecrets joins arguments, and hides those that are neither a file nor a harmless setting.
func withoutSecrets(args []string) string {
	shown := slices.Clone(args)
	for i, arg := range args {
		key, _, _ := strings.Cut(arg, "=")
		if _, err := os.Stat(arg); err != nil && config.IsSecret(config.BrokerResource, key) {
			shown[i] = "[hidden]"
		}
	}
	return strings.Join(shown, ",")
}
