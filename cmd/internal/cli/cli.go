// Package cli holds the code that Tidemark's own commands and its versions of Kafka's command-line tools share: option
// parsing, usage, error and log output, and the admin client.
//
// The output follows the tools of Apache Kafka 4.3.2, with three deliberate differences. Some tools describe their
// options in other words. Stack traces have no frames, because there is no Java stack. Extra advice starts with
// "tidemark: ".
//
// All commands talk to a cluster through an [Admin], or through the producer or consumer of [NewClient].
//
// A Parser is not safe for concurrent use.
package cli

import (
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/base/network"
)

// Version is the Kafka release that the tools are compatible with.
const Version = "4.3.2"

// Commit is the commit of that release.
const Commit = "0a6c96d3b61167f1"

// Env gives a tool its streams and its clock. Stderr must be safe for concurrent use, because the client's goroutines
// warn about unreachable brokers.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	Now            func() time.Time
	// ClientOptions override those of each Kafka client, for example to connect it to a simulated network.
	ClientOptions []kgo.Opt
	// WrapConn is applied to each connection of a client from [NewClient], above TLS. It may be nil.
	WrapConn func(net.Conn) net.Conn
	// Network replaces the real network for a tool that opens its own connections. It may be nil.
	Network network.Network
	// BriefWarnings reports an unreachable broker once instead of with Kafka's log lines, even without a terminal.
	BriefWarnings bool
	// OnDefaultConfig is called when a command uses the file in [ConfigVariable]. It may be nil.
	OnDefaultConfig func(name string)
	// Connections is told about each client, so that it can explain a failure to connect. It may be nil.
	Connections ConnectionObserver

	toolFile *toolFile // may be nil
	logins   *logins   // nil unless the Env comes from ForCluster
}

// Log writes a log line with the current time to standard error.
func (e *Env) Log(level, source, text string) { Log(e.Stderr, e.Now(), level, source, text) }

// Exit ends a tool early with a status and nothing more to print.
type Exit struct{ Code int }

func (e *Exit) Error() string { return fmt.Sprintf("exit status %d", e.Code) }

// AddHelp declares --help and --version, which every tool has.
func (p *Parser) AddHelp() {
	p.Flag("help", "Print usage information.")
	p.Flag("version", "Display Kafka version.")
}

// HelpOrVersion returns an error that ends the tool if the command line is empty, asks for help, or asks for the
// version. The first two cases result in intro, the usage and status 1; the last in status 0.
func (p *Parser) HelpOrVersion(env *Env, intro string) error {
	switch {
	case len(p.args) == 0 || p.find("help").Has():
		return &UsageError{intro}
	case p.find("version").Has():
		fmt.Fprintln(env.Stdout, Version)
		return &Exit{0}
	}
	return nil
}

// Finish turns a tool's error into an exit status: 0 for nil, the code of an Exit, and otherwise 1. For a UsageError it
// prints the message and the usage. It calls onFailure for any other error.
func (p *Parser) Finish(env *Env, err error, onFailure func(*Failure)) int {
	defer p.SuggestReplacement(env, p.unknown)
	var exit *Exit
	var usage *UsageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	case errors.As(err, &usage):
		fmt.Fprintln(env.Stderr, usage.Message)
		if err := p.WriteHelp(env.Stderr); err != nil {
			return 1
		}
		return 1
	}
	onFailure(AsFailure(err))
	return 1
}

// Require fails with a UsageError when one of the options was not given.
func Require(options ...*Option) error {
	for _, o := range options {
		if !o.Has() {
			return Usagef("Missing required argument \"%s\"", o)
		}
	}
	return nil
}

// Forbid fails with a UsageError if the first option was given together with any of the others.
func Forbid(used *Option, others ...*Option) error {
	if !used.Has() {
		return nil
	}
	for _, o := range others {
		if o.Has() {
			return Usagef("Option \"%s\" can't be used with option \"%s\"", used, o)
		}
	}
	return nil
}
