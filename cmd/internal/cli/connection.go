package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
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

// Connection holds the flags with which one of Tidemark's own commands selects a cluster. Both may be empty.
type Connection struct {
	Bootstrap, File string
	NoDefault       bool   // never read the file in [ConfigVariable]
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
	file.Settings["bootstrap.servers"] = file.Brokers
	return file.Settings, nil
}

// read returns nil if no file applies.
func (c Connection) read(env *Env, readFile func(string) (*clientfile.File, error)) (*clientfile.File, error) {
	flag := cmp.Or(c.FileFlag, "--command-config")
	name, origin := c.File, flag
	if name == "" && !c.NoDefault {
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
	if unlisted := c.unlistedAddress(file); c.File == "" && unlisted != "" {
		env.Advise("%s is not used, because its bootstrap.servers does not list %s; to use it anyway, pass %s %s",
			ConfigVariable, unlisted, flag, name)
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

// unlistedAddress returns an address on the command line for which the default file must not be used, or "". A client
// may log in at any of its bootstrap addresses, so the file has to list them all. A file without addresses suits every
// cluster, unless it would send them credentials.
func (c Connection) unlistedAddress(file *clientfile.File) string {
	listed := splitAddresses(file.Brokers + "," + file.Controllers)
	if len(listed) == 0 && !file.UsesSASL() {
		return ""
	}
	for _, given := range splitAddresses(c.Bootstrap) {
		host, port, ok := HostPort(given)
		matches := func(address string) bool {
			listedHost, listedPort, _ := HostPort(address)
			return sameHost(host, listedHost) && port == listedPort
		}
		if !ok || !slices.ContainsFunc(listed, matches) {
			return given
		}
	}
	return ""
}

func splitAddresses(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// ListsHost reports whether bootstrap.servers has the host, with any port.
func (p Properties) ListsHost(host string) bool {
	return slices.ContainsFunc(splitAddresses(p["bootstrap.servers"]), func(address string) bool {
		listed, _, _ := HostPort(address)
		return sameHost(host, listed)
	})
}

func sameHost(a, b string) bool { return strings.EqualFold(a, b) || IsLocalhost(a) && IsLocalhost(b) }

// IsLocalhost reports whether host is localhost or one of its two addresses.
func IsLocalhost(host string) bool {
	return host == "localhost" || host == "127.0.0.1" || net.IPv6loopback.Equal(net.ParseIP(host))
}

// Announce shows which cluster a command is about to change, and where its address came from.
func (c Connection) Announce(env *Env, address string) {
	if c.Bootstrap == "" {
		address += " (from " + cmp.Or(c.File, ConfigVariable) + ")"
	}
	env.Advise("using the cluster at %s", address)
}
