package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"tidemark/cmd/internal/client/clientfile"
)

// Environment variables that supply the defaults of flags.
const (
	ConfigVariable = "TIDEMARK_COMMAND_CONFIG"   // for --command-config
	TokenVariable  = "TIDEMARK_ADMIN_TOKEN_FILE" // for --token-file
)

// ConfigFlagHelp describes --command-config in Tidemark's own commands.
const ConfigFlagHelp = "`FILE` with Java or librdkafka client settings (default $" + ConfigVariable + ")"

// ErrNoAddress reports that neither a flag nor a config file names a cluster.
var ErrNoAddress = errors.New("specify the cluster with --bootstrap-server, or with bootstrap.servers in the file of " +
	"--command-config or " + ConfigVariable)

// DefaultScope says for which addresses on the command line the file in [ConfigVariable] is used.
type DefaultScope int

// The scopes, from the widest to the narrowest.
const (
	AnyAddress DefaultScope = iota
	// SameAddress requires that the file lists one of the addresses. It keeps a command that connects to two clusters
	// from sending the credentials of one to the other.
	SameAddress
	NoDefault
)

// Connection holds the flags with which one of Tidemark's own commands selects a cluster. Both may be empty.
type Connection struct {
	Bootstrap, File string
	Scope           DefaultScope
	FileFlag        string // for messages, if it is not --command-config
}

// Load returns the client settings in Java's spelling, including bootstrap.servers, or else [ErrNoAddress]. It warns
// about credentials that have no effect. Call it only once, because the file may be a pipe.
func (c Connection) Load(env *Env) (Properties, error) {
	file, err := c.read(env, clientfile.Read)
	if err != nil {
		return nil, err
	}
	settings := Properties{"bootstrap.servers": c.Bootstrap}
	if file != nil {
		settings.Merge(file.Settings)
		settings["bootstrap.servers"] = cmp.Or(c.Bootstrap, file.Brokers)
	}
	if settings["bootstrap.servers"] == "" {
		return nil, ErrNoAddress
	}
	return settings, nil
}

// LoadForHTTPS is like Load, for a command that connects to a web server instead of a broker.
func (c Connection) LoadForHTTPS(env *Env) (Properties, error) {
	file, err := c.read(env, clientfile.ReadForHTTPS)
	if file == nil {
		return Properties{}, err
	}
	return file.Settings, nil
}

// read returns nil if no file applies.
func (c Connection) read(env *Env, readFile func(string) (*clientfile.File, error)) (*clientfile.File, error) {
	flag := cmp.Or(c.FileFlag, "--command-config")
	name, origin := c.File, flag
	if name == "" && c.Scope != NoDefault {
		name, origin = os.Getenv(ConfigVariable), ConfigVariable
		if strings.Contains(name, "\n") || strings.Contains(name, "password=") {
			return nil, errors.New(ConfigVariable + " must hold the name of a file, not its content")
		}
	}
	if name == "" {
		return nil, nil
	}
	file, err := readFile(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", origin, err)
	}
	if c.File == "" && !c.inScope(file) {
		env.Advise("%s is not used for an address that is not in its bootstrap.servers; to use it anyway, pass %s %s",
			ConfigVariable, flag, name)
		return nil, nil
	}
	if c.File == "" && env.OnDefaultConfig != nil {
		env.OnDefaultConfig(name)
	}
	printWarnings(env, name, file)
	return file, nil
}

func printWarnings(env *Env, name string, file *clientfile.File) {
	for _, warning := range file.Warnings {
		env.Advise("warning: %s: %s", name, warning)
	}
}

func (c Connection) inScope(file *clientfile.File) bool {
	if c.Bootstrap == "" || c.Scope == AnyAddress {
		return true
	}
	for given := range strings.SplitSeq(c.Bootstrap, ",") {
		host, port, ok := HostPort(strings.TrimSpace(given))
		for listed := range strings.SplitSeq(file.Brokers, ",") {
			listedHost, listedPort, _ := HostPort(listed)
			if ok && sameHost(host, listedHost) && port == listedPort {
				return true
			}
		}
	}
	return false
}

func sameHost(a, b string) bool {
	isLocal := func(host string) bool {
		return host == "localhost" || host == "127.0.0.1" || net.IPv6loopback.Equal(net.ParseIP(host))
	}
	return strings.EqualFold(a, b) || isLocal(a) && isLocal(b)
}

// Announce shows which cluster a command is about to change, and where its address came from.
func (c Connection) Announce(env *Env, address string) {
	if c.Bootstrap == "" {
		address += " (from " + cmp.Or(c.File, ConfigVariable) + ")"
	}
	env.Advise("using the cluster at %s", address)
}
