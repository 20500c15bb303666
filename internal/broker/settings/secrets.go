package settings

import (
	"log/slog"
	"maps"
	"slices"
	"sync"

	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/security/secretfile"
)

// SecretFiles reads the secret files that configs refer to, and warns about those that are world-readable.
type SecretFiles struct {
	Log     *slog.Logger
	exposed sync.Map // the paths that have been logged
}

// Resolve fills in the placeholders of config.providers. It runs before anything reads the static configs.
func (s *SecretFiles) Resolve(props map[string]string) (map[string]string, error) {
	return config.ResolveStatic(props, s.system())
}

// ResolvePasswords returns the passwords of users with their placeholders filled in by the providers that props
// declares.
func (s *SecretFiles) ResolvePasswords(props, passwords map[string]string) (map[string]string, error) {
	providers, err := provider.New(props, s.system())
	if err != nil {
		return nil, err
	}
	resolved := maps.Clone(passwords)
	for _, user := range slices.Sorted(maps.Keys(passwords)) {
		if resolved[user], err = providers.Fill("the password of the initial user "+user, passwords[user]); err != nil {
			return nil, err
		}
	}
	return resolved, nil
}

func (s *SecretFiles) system() provider.System {
	system := provider.LocalSystem()
	system.ReadFile = func(path string) ([]byte, error) {
		s.WarnIfExposed(path)
		return secretfile.Read(path)
	}
	return system
}

// WarnIfExposed warns once if all users can read a file that holds secrets.
func (s *SecretFiles) WarnIfExposed(path string) {
	if !secretfile.IsWorldReadable(path) {
		return
	}
	if _, warned := s.exposed.LoadOrStore(path, true); !warned {
		s.Log.Warn(secretfile.Warning, "file", path)
	}
}
