package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/commands/connectcheck"
	"tidemark/cmd/internal/output/logformat"
	"tidemark/internal/broker"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/broker/peercheck"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/java/jaas"
)

// checkStart implements serve --check. The last line of output has the result.
func checkStart(ctx context.Context, env *cli.Env, o serveOptions, options broker.Options) error {
	if err := checkNewLogDirs(options); err != nil {
		return reportCheck(env, o, broker.CheckResult{}, err)
	}
	options.SystemProperties = jaas.SystemProperties(os.Getenv("KAFKA_OPTS"))
	options.ConnectToPeer = connectcheck.ConnectToPeer
	checked, err := broker.Check(ctx, options)
	return reportCheck(env, o, checked, explainStart(err, o.readOnly, config.LogDirs(options.Properties)))
}

func notReached(peers []peercheck.Result) (names []string) {
	for _, p := range peers {
		if p.Status == peercheck.NotReached {
			names = append(names, p.Peer+" at "+p.Address)
		}
	}
	return names
}

// reportCheck prints the result of serve --check. startErr is the error that startup would return. The exit status is 0
// if the node can start, 2 if it would wait for a controller, and 1 for any other error. Warnings extend the verdict,
// but do not change the status.
func reportCheck(env *cli.Env, o serveOptions, checked broker.CheckResult, startErr error) error {
	verdict, status, level := "OK: the node can start", 0, slog.LevelInfo
	switch {
	case errors.Is(startErr, lifecycle.ErrNoController):
		verdict, status, level = "INCOMPLETE: startup would wait for a controller and may time out", 2, slog.LevelError
	case errors.Is(startErr, tiers.ErrCannotList):
		verdict, status, level = "FAILED: the node would start, but its tiered topics lack a permission", 1, slog.LevelError
	case errors.Is(startErr, tiers.ErrCredentials):
		verdict, status, level = "FAILED: the node would start, but has no credentials for its bucket", 1, slog.LevelError
	case errors.Is(startErr, listeners.ErrCertificate):
		verdict, status, level = "FAILED: the node would start, but clients would reject its certificate", 1, slog.LevelError
	case errors.Is(startErr, peercheck.ErrRejected):
		verdict, status, level = "FAILED: the node would not work with its peers", 1, slog.LevelError
	case startErr != nil:
		verdict, status, level = "FAILED: the node would not start", 1, slog.LevelError
	case checked.Holder != "":
		verdict += " once " + checked.Holder + " has stopped"
	}
	peerWarning := slices.ContainsFunc(checked.Peers,
		func(p peercheck.Result) bool { return p.Status == peercheck.Warning })
	if peerWarning && status == 0 {
		verdict, level = verdict+"; WARNING: this node may reject its peers", slog.LevelWarn
	}
	if len(checked.Listeners) > 0 && status == 0 {
		verdict, level = verdict+"; WARNING: clients or peers may not reach this node", slog.LevelWarn
	}
	if n := len(checked.Recovery.Logs); n > 0 && status == 0 {
		verdict += "; WARNING: see the recovery plan for " + human.TerminalStyle.Count(int64(n), "log")
		level = slog.LevelWarn
	}
	summary := []any{"status", status, "error", startErr}
	if len(checked.Peers) > 0 {
		missed := notReached(checked.Peers)
		summary = append(summary, "peers_not_reached", len(missed))
		if len(missed) > 0 && status != 1 {
			verdict += "; WARNING: peers not reached: " + human.ListFirst(missed, 6)
			level = max(level, slog.LevelWarn)
		}
	}
	if o.format.IsJSON() {
		log := o.format.Logger(env.Stderr, everyLevel)
		logCheckDetails(log, checked)
		log.Log(context.Background(), level, verdict, summary...)
	} else {
		printCheckDetails(env, checked)
		if startErr != nil {
			_, _ = fmt.Fprintln(logformat.ErrorWriter(env.Stderr), "tidemark:", startErr)
		}
		_, _ = fmt.Fprintln(env.Stdout, verdict)
	}
	if status == 0 {
		return nil
	}
	return &cli.Exit{Code: status}
}

func logCheckDetails(log *slog.Logger, checked broker.CheckResult) {
	logRecovery(log, checked.Recovery)
	for _, gap := range checked.Gaps {
		log.Info("not checked", "what", gap.What, "why", gap.Why)
	}
	for _, p := range checked.Peers {
		log.Info("peer", "peer", p.Peer, "address", p.Address, "result", p.Status, "reason", p.Reason, "setting", p.Setting)
	}
	for _, f := range checked.Listeners {
		log.Warn("a listener may be unreachable", "reason", f.Sentence, "advice", f.Advice)
	}
}

func printCheckDetails(env *cli.Env, checked broker.CheckResult) {
	printRecovery(env.Stdout, checked.Recovery)
	for _, gap := range checked.Gaps {
		_, _ = fmt.Fprintf(env.Stdout, "not checked: %s: %s\n", gap.What, gap.Why)
	}
	for _, p := range checked.Peers {
		if p.Status != peercheck.Rejected { // the error lists those
			_, _ = fmt.Fprintf(env.Stdout, "%s: %s\n", p.Status, p)
		}
	}
	for _, f := range checked.Listeners {
		_, _ = fmt.Fprintln(env.Stdout, "warning:", f.Sentence, f.Advice)
	}
}
