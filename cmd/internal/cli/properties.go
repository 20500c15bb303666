package cli

import (
	"errors"
	"io/fs"
	"maps"
	"strings"

	"tidemark/internal/config/provider"
	"tidemark/internal/java/properties"
	"tidemark/internal/java/textfile"
)

// Properties are Kafka client settings by name.
type Properties map[string]string

// Properties loads the properties file given in the option. Without the option, the result is empty.
func (o *Option) Properties() (Properties, error) { return o.load(LoadProperties) }

func (o *Option) load(read func(name string) (Properties, error)) (Properties, error) {
	if !o.Has() {
		return Properties{}, nil
	}
	name, err := o.Value()
	if err != nil {
		return nil, err
	}
	return read(name)
}

// LoadProperties is like [ReadProperties], but resolves config provider placeholders. It leaves resolution errors to
// the caller. For the config file of a client, use [Env.ClientSettings].
func LoadProperties(name string) (Properties, error) {
	settings, err := ReadProperties(name)
	if err == nil {
		settings, _ = settings.Resolved()
	}
	return settings, err
}

// ReadProperties reads a Java properties file. References like ${x} are left alone.
// A missing file is a Failure with the file's name as its text, as in Java.
func ReadProperties(name string) (Properties, error) {
	data, err := textfile.ReadBytes(name)
	if err != nil {
		return nil, readFailure(name, err)
	}
	entries, err := properties.ParseSaved(data)
	if err != nil {
		return nil, BadArgument("%s: %s", name, err)
	}
	return properties.Map(entries), nil
}

func readFailure(name string, err error) *Failure {
	if errors.Is(err, fs.ErrNotExist) {
		return Fail("java.nio.file.NoSuchFileException", "%s", name)
	}
	return Fail("java.io.IOException", "%s", err)
}

// Resolved returns a copy of p with config provider placeholders resolved. On error, the copy is partially resolved.
func (p Properties) Resolved() (Properties, error) {
	resolved, err := provider.Resolve(p, provider.LocalSystem())
	if err != nil {
		return resolved, Fail(ClassConfigException, "%s", err)
	}
	return resolved, nil
}

// Merge copies the given settings into p, replacing existing values.
func (p Properties) Merge(more Properties) { maps.Copy(p, more) }

// Get returns the value of a key, or def when the key is absent.
func (p Properties) Get(key, def string) string {
	if v, ok := p[key]; ok {
		return v
	}
	return def
}

// KeyValues reads arguments of the form key=value; a key alone has an empty value.
func KeyValues(args []string) Properties {
	parsed := Properties{}
	for _, arg := range args {
		key, value, _ := strings.Cut(arg, "=")
		parsed[key] = value
	}
	return parsed
}
