package cli

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"tidemark/cmd/internal/clientfile"
	"tidemark/internal/config"
)

// defaultFile is the value of a tool's --command-config that stands for the file in [ConfigVariable].
const defaultFile = "$" + ConfigVariable

// parsedDefaultFile is what [ToolDefaults] has read, or nil after an error. A pipe cannot be read again.
var parsedDefaultFile atomic.Pointer[clientfile.File]

// The options of Kafka's tools that take a client's config file, and those that take single settings.
var (
	fileOptions = []string{"command-config", "admin.config", "consumer.config", "consumer-config", "producer.config",
		"config-file"}
	propertyOptions = []string{"command-property", "consumer-property", "producer-property", "producer-props"}
)

// ToolDefaults returns the options that [ConfigVariable] adds to the command line of one of Kafka's tools. given has
// the options on that line. Names have no dashes in front.
func ToolDefaults(env *Env, given map[string][]string) map[string]string {
	has := func(name string) bool { _, found := given[name]; return found }
	if slices.ContainsFunc(fileOptions, has) {
		return nil
	}
	hasAddress := has("bootstrap-server") || has("bootstrap-controller") ||
		slices.ContainsFunc(propertyOptions, func(name string) bool {
			_, found := KeyValues(given[name])["bootstrap.servers"]
			return found
		})
	var c Connection
	defaults := map[string]string{"command-config": defaultFile}
	file, err := c.read(env, clientfile.Read)
	parsedDefaultFile.Store(file)
	switch {
	case err != nil: // the tool fails when it loads the file, but may first complain about a missing address
		env.Advise("%v", err)
	case file == nil:
		return nil
	case file.Brokers != "" && !hasAddress:
		defaults["bootstrap-server"] = file.Brokers
		c.Announce(env, file.Brokers)
	}
	return defaults
}

// addDefaults applies [ToolDefaults] if the tool is going to connect to a cluster.
func (p *Parser) addDefaults(env *Env) {
	given := map[string][]string{}
	for _, o := range p.order {
		if o.Name == "help" || o.Name == "version" {
			return
		}
		given[o.Name] = o.values
	}
	if len(p.args) == 0 || p.find("command-config") == nil {
		return
	}
	for name, value := range ToolDefaults(env, given) {
		if o := p.find(name); o != nil {
			o.given = true
			o.add(value)
		}
	}
}

// loadDefaultFile omits the settings that only a producer or only a consumer has. With the file's group.id or
// transactional.id, a tool would disrupt the application that the file was written for.
func loadDefaultFile() (Properties, error) {
	file := parsedDefaultFile.Load()
	if file == nil { // ToolDefaults has printed the reason
		return nil, Fail(ClassConfigException, "The file in %s cannot be used", ConfigVariable)
	}
	producer, consumer := config.ProducerKeys().Names(), config.ConsumerKeys().Names()
	settings := maps.Clone(file.Settings)
	maps.DeleteFunc(settings, func(key, _ string) bool {
		return isRegistryKey(key) || key != apiTimeoutKey && slices.Contains(producer, key) != slices.Contains(consumer, key)
	})
	return settings, nil
}

// isRegistryKey reports whether a key configures the client of a schema registry.
func isRegistryKey(key string) bool {
	return strings.HasPrefix(key, "schema.registry.") || strings.HasPrefix(key, "basic.auth.") ||
		strings.HasPrefix(key, "bearer.auth.")
}
