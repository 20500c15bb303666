package cli

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"tidemark/cmd/internal/client/clientfile"
	"tidemark/internal/config"
)

// defaultFile is the value of a tool's --command-config that stands for the file in [ConfigVariable].
const defaultFile = "$" + ConfigVariable

// toolFile is the client config file that [ToolDefaults] has read. It is kept because a pipe cannot be read again.
type toolFile struct {
	name     string
	settings Properties
	err      error
}

// The options of Kafka's tools that take a client's config file, and those that take single settings.
var (
	fileOptions = []string{"command-config", "admin.config", "consumer.config", "consumer-config", "producer.config",
		"config-file"}
	propertyOptions = []string{"command-property", "consumer-property", "producer-property", "producer-props"}
)

// ToolDefaults reads the client config file of one of Kafka's tools, from its command line or else from
// [ConfigVariable], and returns the options that the file adds. given has the options on the command line. Names have
// no dashes in front.
func ToolDefaults(env *Env, given map[string][]string) map[string]string {
	has := func(name string) bool { _, found := given[name]; return found }
	overrides := Properties{}
	for _, name := range propertyOptions {
		overrides.Merge(KeyValues(given[name]))
	}
	defaults, brokers := map[string]string{}, ""
	if i := slices.IndexFunc(fileOptions, has); i < 0 {
		addresses := slices.Concat(given["bootstrap-server"], given["bootstrap-controller"],
			[]string{overrides["bootstrap.servers"], overrides["bootstrap.controllers"]})
		if env.toolFile, brokers = readDefaultFile(env, addresses, overrides); env.toolFile != nil {
			defaults["command-config"] = defaultFile
		}
	} else if names := given[fileOptions[i]]; len(names) > 0 {
		env.toolFile, brokers = readToolFile(env, names[len(names)-1], overrides)
	}
	_, hasAddress := overrides["bootstrap.servers"]
	if brokers != "" && !hasAddress && !has("bootstrap-server") && !has("bootstrap-controller") {
		defaults["bootstrap-server"] = brokers
		if env.toolFile.name == defaultFile {
			Connection{}.Announce(env, brokers)
		}
	}
	return defaults
}

// ClientSettings returns the settings in the client config file of one of Kafka's tools, in Java's spelling.
func (e *Env) ClientSettings(name string) (Properties, error) {
	file := e.toolFile
	if file == nil || file.name != name {
		file, _ = readToolFile(e, name, nil)
	}
	return maps.Clone(file.settings), file.err
}

// ClientSettings is like [Env.ClientSettings] for the file in the option. Without the option, the result is empty.
func (o *Option) ClientSettings(env *Env) (Properties, error) { return o.load(env.ClientSettings) }

// GivenFile returns the name of the client config file in the option, or "" if the command line has none.
func (o *Option) GivenFile() string {
	if name, _ := o.Value(); name != defaultFile {
		return name
	}
	return ""
}

func readToolFile(env *Env, name string, overrides Properties) (_ *toolFile, brokers string) {
	file, err := clientfile.ReadForKafkaTool(name, overrides)
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok && unreadable.Path == name {
		return &toolFile{name: name, err: readFailure(name, err)}, ""
	}
	if err != nil {
		env.Advise("%v", err) // the tool may first complain about a missing address
		return &toolFile{name: name, err: BadArgument("%s", err)}, ""
	}
	printWarnings(env, name, file)
	return &toolFile{name: name, settings: file.Settings}, file.Brokers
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

// readDefaultFile omits the settings that only a producer or only a consumer has. With the file's group.id or
// transactional.id, a tool would disrupt the application that the file was written for.
func readDefaultFile(env *Env, addresses []string, overrides Properties) (_ *toolFile, brokers string) {
	file, err := Connection{Bootstrap: strings.Join(addresses, ",")}.read(env, overrides)
	if err != nil {
		env.Advise("%v", err) // the tool may first complain about a missing address
		err = Fail(ClassConfigException, "The file in %s cannot be used", ConfigVariable)
		return &toolFile{name: defaultFile, err: err}, ""
	}
	if file == nil {
		return nil, ""
	}
	producer, consumer := config.ProducerKeys().Names(), config.ConsumerKeys().Names()
	maps.DeleteFunc(file.Settings, func(key, _ string) bool {
		forOneKindOfClient := slices.Contains(producer, key) != slices.Contains(consumer, key)
		return isRegistryKey(key) || key != apiTimeoutKey && forOneKindOfClient
	})
	return &toolFile{name: defaultFile, settings: file.Settings}, file.Brokers
}

// isRegistryKey reports whether a key configures the client of a schema registry.
func isRegistryKey(key string) bool {
	return strings.HasPrefix(key, "schema.registry.") || strings.HasPrefix(key, "basic.auth.") ||
		strings.HasPrefix(key, "bearer.auth.")
}
