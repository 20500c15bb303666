package broker

import (
	"context"

	"tidemark/internal/config/provider"
	"tidemark/internal/security/secretfile"
)

// resolveProviders fills in the placeholders of config.providers, before anything reads the static configs.
func (b *Broker) resolveProviders(context.Context) (err error) {
	b.warnOfKeys("the text ${…} itself is used as a secret, because it names none of config.providers",
		provider.Undeclared(b.opts.Properties), noSuggestion)
	system := provider.Local()
	system.ReadFile = func(path string) ([]byte, error) {
		b.warnIfExposed(path)
		return secretfile.Read(path)
	}
	b.opts.Properties, err = provider.Resolve(b.opts.Properties, system)
	return err
}

// warnIfExposed warns once if all users can read a file that holds secrets.
func (b *Broker) warnIfExposed(path string) {
	if !secretfile.Exposed(path) {
		return
	}
	if _, warned := b.exposed.LoadOrStore(path, true); !warned {
		b.log.Warn(secretfile.Warning, "file", path)
	}
}
