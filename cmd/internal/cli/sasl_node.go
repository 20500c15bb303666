package cli

import (
	"slices"

	"github.com/twmb/franz-go/pkg/sasl"

	"tidemark/internal/jaas"
)

// NodeLogin prepares the login of a broker at other nodes, with the same code as the login of a tool.
func NodeLogin(name string, modules []jaas.Module, settings, system map[string]string) (sasl.Mechanism, error) {
	// A broker's JAAS section may begin with modules that only check the passwords of clients.
	if i := slices.IndexFunc(modules, func(m jaas.Module) bool { return m.Options["username"] != "" }); i > 0 {
		modules = append([]jaas.Module{modules[i]}, modules...)
	}
	l := login{settings: settings, system: system}
	if err := l.checkSupported(name); err != nil {
		return nil, err
	}
	return l.withModules(name, modules)
}
