package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/config"
	"tidemark/internal/java/jaas"
)

// checkStart implements serve --check. The last line of output has the result.
func checkStart(ctx context.Context, env *cli.Env, o serveOptions, options broker.Options) error {
	options.SystemProperties = jaas.SystemProperties(os.Getenv("KAFKA_OPTS"))
	checked, err := broker.Check(ctx, options)
	return reportCheck(env, o, checked, explainStart(err, o.readOnly, config.LogDirs(options.Properties)))
}

func reportCheck(env *cli.Env, o serveOptions, checked broker.CheckResult, startErr error) error {
	verdict, status, level := "OK: the node can start", 0, slog.LevelInfo
	switch {
	case errors.Is(startErr, lifecycle.ErrNoController):
		verdict, status, level = "INCOMPLETE: startup would wait for a controller and may time out", 2, slog.LevelError
	case errors.Is(startErr, tiers.ErrCannotList):
		verdict, status, level = "FAILED: the node would start, but its tiered topics lack a permission", 1, slog.LevelError
	case startErr != nil:
		verdict, status, level = "FAILED: the node would not start", 1, slog.LevelError
	case checked.Holder != "":
		verdict += " once " + checked.Holder + " has stopped"
	}
	if o.format.IsJSON() {
		log := o.format.Logger(env.Stderr, everyLevel)
		for _, gap := range checked.Gaps {
			log.Info("not checked", "what", gap.What, "why", gap.Why)
		}
		log.Log(context.Background(), level, verdict, "status", status, "error", startErr)
	} else {
		for _, gap := range checked.Gaps {
			_, _ = fmt.Fprintf(env.Stdout, "not checked: %s: %s\n", gap.What, gap.Why)
		}
		if startErr != nil {
			_, _ = fmt.Fprintln(env.Stderr, "tidemark:", startErr)
		}
		_, _ = fmt.Fprintln(env.Stdout, verdict)
	}
	if status == 0 {
		return nil
	}
	return &cli.Exit{Code: status}
}
