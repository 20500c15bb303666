package brokertest

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/internal/broker/dryrun"
	"tidemark/internal/broker/lifecycle"
	"tidemark/test/harness/eventually"
)

// CheckAnswered repeats a check that timed out waiting for a controller.
func CheckAnswered(t *testing.T, o broker.Options) (checked broker.CheckResult, err error) {
	t.Helper()
	eventually.True(t, "an answer of the controller", func() bool {
		checked, err = broker.Check(t.Context(), o)
		return !errors.Is(err, lifecycle.ErrNoController)
	})
	return checked, err
}

// WarningsOf returns the distinct warnings and errors that run logs, without their times.
func WarningsOf(o broker.Options, run func(broker.Options)) []string {
	log := new(SharedLog)
	o.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	run(o)
	var lines []string
	for line := range strings.Lines(log.String()) {
		_, line, _ = strings.Cut(line, " ")
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// Skips reports whether a check with the given text was skipped.
func Skips(checked broker.CheckResult, part string) bool {
	return slices.ContainsFunc(checked.Gaps, func(g dryrun.SkippedCheck) bool { return strings.Contains(g.What, part) })
}
