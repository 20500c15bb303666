package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"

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
	file, err := c.read(env, nil)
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
func (c Connection) LoadForHTTPS(env *Env) (Properties, error) { return c.ForHTTPS().Load(env) }

// An HTTPSConfig is the client file of a command that connects to a web server. The file is read when it is first
// needed, and only once.
type HTTPSConfig struct {
	connection Connection
	parse      func() (*clientfile.File, error)
}

// ForHTTPS does not read the file yet.
func (c Connection) ForHTTPS() HTTPSConfig { return HTTPSConfig{c, sync.OnceValues(c.parse)} }

// ListsHost reports whether the file has a broker or controller on the host, with any port. It opens no certificate.
// Call it before Load.
func (h HTTPSConfig) ListsHost(host string) (bool, error) {
	file, err := h.parse()
	if file == nil {
		return false, err
	}
	addresses, _ := file.Addresses() // a malformed list has no hosts
	return slices.ContainsFunc(addresses, func(address string) bool {
		listed, _, _ := HostPort(address)
		return sameHost(host, listed)
	}), nil
}

// Load returns the settings, of which only those for TLS are translated.
func (h HTTPSConfig) Load(env *Env) (Properties, error) {
	file, err := h.parse()
	if file == nil {
		return Properties{}, err
	}
	if err := file.TranslateForHTTPS(); err != nil {
		return nil, fmt.Errorf("%s: %w", h.connection.origin(), err)
	}
	h.connection.reportUse(env, file)
	return file.Settings, nil
}

func (c Connection) flag() string { return cmp.Or(c.FileFlag, "--command-config") }

// origin returns the flag or the variable that names the file.
func (c Connection) origin() string {
	if c.File == "" {
		return ConfigVariable
	}
	return c.flag()
}

// parse returns nil if no file is named.
func (c Connection) parse() (*clientfile.File, error) {
	name := c.File
	if name == "" && !c.NoDefault {
		name = os.Getenv(ConfigVariable)
		if strings.Contains(name, "\n") || strings.Contains(name, "password=") {
			return nil, errors.New(ConfigVariable + " must hold the name of a file, not its content")
		}
	}
	if name == "" {
		return nil, nil
	}
	file, err := clientfile.Parse(name)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.origin(), err)
	}
	return file, nil
}

// read returns nil if no file applies. overrides has the single settings on the command line.
func (c Connection) read(env *Env, overrides Properties) (*clientfile.File, error) {
	file, err := c.parse()
	if file == nil {
		return nil, err
	}
	if reason := c.mismatch(file, overrides); c.File == "" && reason != "" {
		note := fmt.Sprintf("%s is not used, because %s; to use it anyway, pass %s %s", ConfigVariable, reason, c.flag(),
			file.Name())
		if file.LosesCA(overrides) {
			return nil, errors.New(note + ". Without its CA, the login would go to any server that the system's CAs " +
				"accept; to allow that, unset " + ConfigVariable)
		}
		env.Advise("%s", note)
		return nil, nil
	}
	if err := file.Translate(overrides); err != nil {
		return nil, fmt.Errorf("%s: %w", c.origin(), err)
	}
	c.reportUse(env, file)
	return file, nil
}

func (c Connection) reportUse(env *Env, file *clientfile.File) {
	if c.File == "" && env.OnDefaultConfig != nil {
		env.OnDefaultConfig(file.Name())
	}
	printWarnings(env, file.Name(), file)
}

func printWarnings(env *Env, name string, file *clientfile.File) {
	for _, warning := range file.Warnings {
		env.Advise("warning: %s: %s", name, warning)
	}
}

// mismatch returns the reason why the default file must not be used for the addresses on the command line, or "". A
// client may log in at any of its bootstrap addresses, so the file has to list them all. A file without addresses suits
// every cluster, unless it has credentials.
func (c Connection) mismatch(file *clientfile.File, overrides Properties) string {
	listed, wellFormed := file.Addresses()
	if wellFormed && len(listed) == 0 && !file.HasCredentials(overrides) {
		return ""
	}
	for _, address := range listed {
		_, _, ok := HostPort(address)
		wellFormed = wellFormed && ok
	}
	for given := range strings.FieldsSeq(strings.ReplaceAll(c.Bootstrap, ",", " ")) {
		host, port, ok := HostPort(given)
		matches := func(address string) bool {
			listedHost, listedPort, _ := HostPort(address)
			return sameHost(host, listedHost) && port == listedPort
		}
		switch {
		case ok && slices.ContainsFunc(listed, matches):
		case !wellFormed:
			return "its bootstrap.servers or bootstrap.controllers is not a plain list of HOST:PORT (remove any quotes " +
				"or comment)"
		default:
			return "its bootstrap.servers does not list " + given
		}
	}
	return ""
}

func sameHost(a, b string) bool { return strings.EqualFold(a, b) || IsLocalhost(a) && IsLocalhost(b) }

// IsLocalhost reports whether host is localhost or one of its two addresses.
func IsLocalhost(host string) bool {
	return strings.EqualFold(host, "localhost") || host == "127.0.0.1" || net.IPv6loopback.Equal(net.ParseIP(host))
}

// Announce shows which cluster a command is about to change, and where its address came from.
func (c Connection) Announce(env *Env, address string) {
	if c.Bootstrap == "" {
		address += " (from " + cmp.Or(c.File, ConfigVariable) + ")"
	}
	env.Advise("using the cluster at %s", address)
}
