package main

import (
	"fmt"
	"io"
	"log/slog"

	"tidemark/internal/human"
	"tidemark/internal/storage/logdir"
)

// printRecovery prints what startup would do to the logs. It prints nothing for intact logs after a clean shutdown.
func printRecovery(w io.Writer, preview logdir.RecoveryPreview) {
	if preview.Unclean > 0 {
		_, _ = fmt.Fprintf(w, "recovery: the last shutdown was not clean, so startup would check %s in %s\n",
			human.FormatBytes(preview.Bytes), human.TerminalStyle.Count(int64(preview.Unclean), "log"))
	}
	for _, log := range preview.Logs {
		_, _ = fmt.Fprintf(w, "recovery: for %s, startup would\n", log.Dir)
		for _, step := range recoverySteps(log) {
			_, _ = fmt.Fprintln(w, "  -", step)
		}
	}
}

// logRecovery is printRecovery for --log-format json.
func logRecovery(logger *slog.Logger, preview logdir.RecoveryPreview) {
	if preview.Unclean > 0 {
		logger.Info("the last shutdown was not clean", "logs", preview.Unclean, "bytes", preview.Bytes)
	}
	for _, log := range preview.Logs {
		logger.Warn("recovery plan", "dir", log.Dir, "steps", recoverySteps(log))
	}
}

func recoverySteps(log logdir.LogPreview) []string {
	if log.Err != nil {
		return []string{"take the log directory offline: " + log.Err.Error()}
	}
	return log.Steps
}
