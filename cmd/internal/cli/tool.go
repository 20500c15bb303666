package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// A tool that changes something exits with status 1 if the change fails, wholly or in part, even where Kafka's exits
// with 0. The status stays 0 if there is nothing to do, for example if the group or the ACL to delete does not exist.
// It also stays as in Kafka where a tool only reads.

const signalStatus = 128 // after a signal, the exit status is this plus the signal number

// StopSignals returns the signals that request a clean shutdown. It leaves out SIGHUP under nohup, so that closing the
// terminal does not stop the program.
func StopSignals() []os.Signal {
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	return signals
}

// Interruptible returns a context that the [StopSignals] cancel. The returned function converts a tool's status to the
// exit status, which after a signal is 128 plus the signal number.
func Interruptible(ctx context.Context) (context.Context, func(status int) int) {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, StopSignals()...)
	go func() {
		select {
		case s := <-signals:
			cancel(signalError(s.(syscall.Signal)))
		case <-ctx.Done():
		}
	}()
	return ctx, func(status int) int {
		signal.Stop(signals)
		defer cancel(nil)
		if by, ok := errors.AsType[signalError](context.Cause(ctx)); ok {
			return signalStatus + int(by)
		}
		return status
	}
}

// signalError reports the signal that interrupted a tool.
type signalError syscall.Signal

func (s signalError) Error() string { return syscall.Signal(s).String() }

// Tool is one of Kafka's command-line tools.
type Tool struct {
	Name  string // without ".sh"
	Short string
	// Run gets the result of [Env.ForCluster], because each tool works with one cluster.
	Run func(ctx context.Context, env *Env, args []string) int
	// Options declares the options, for completion.
	Options func() *Parser
}
