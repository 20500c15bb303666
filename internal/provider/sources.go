package provider

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"tidemark/internal/properties"
)

// variables supplies the environment variables whose whole names match the pattern in allowKey.
func variables(props map[string]string, allowKey string, system System) (source, error) {
	pattern, set := props[allowKey]
	if !set {
		pattern = ".*"
	}
	allowed, err := regexp.Compile(`\A(?:` + pattern + `)\z`)
	if err != nil {
		return nil, fmt.Errorf("%s is invalid or uses syntax that is not supported: %w", allowKey, err)
	}
	return func(path, name string) (string, error) {
		if path != "" {
			//nolint:staticcheck // Kafka's text
			return "", fmt.Errorf("Path is not supported for EnvVarConfigProvider, invalid value '%s'", path)
		}
		if !allowed.MatchString(name) {
			return "", missingError(fmt.Sprintf("%s does not allow the variable %q", allowKey, name))
		}
		value, set := system.LookupEnv(name)
		if !set {
			return "", missingError(fmt.Sprintf("the environment variable %q is not set", name))
		}
		return value, nil
	}, nil
}

// maxFiles limits how many files one provider reads.
const maxFiles = 64

// files supplies the values of the properties files at or below the paths in allowKey.
func files(props map[string]string, allowKey string, system System) (source, error) {
	allowed, err := allowedPaths(props[allowKey])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", allowKey, err)
	}
	read := map[string]file{}
	return func(path, name string) (string, error) {
		if path == "" {
			return "", missingError("the placeholder needs a file and a key, as in ${file:/etc/secrets.properties:password}")
		}
		if allowed != nil {
			path = filepath.Clean(path)
			if !slices.ContainsFunc(allowed, func(prefix string) bool { return strings.HasPrefix(path+"/", prefix) }) {
				return "", missingError(fmt.Sprintf("%s does not allow the file %q", allowKey, path))
			}
		}
		if _, done := read[path]; !done {
			if len(read) == maxFiles {
				return "", fmt.Errorf("the placeholders name more than %d files", maxFiles)
			}
			read[path] = readFile(path, system)
		}
		value, found := read[path].values[name]
		if !found && read[path].err == nil {
			return "", missingError(fmt.Sprintf("the file %q has no key %q", path, name))
		}
		return value, read[path].err
	}, nil
}

// allowedPaths returns each path of a list with a slash at its end.
func allowedPaths(list string) (prefixes []string, err error) {
	if list == "" {
		return nil, nil
	}
	for path := range strings.SplitSeq(strings.TrimRight(list, ","), ",") {
		if path = filepath.Clean(strings.TrimSpace(path)); !filepath.IsAbs(path) {
			return nil, fmt.Errorf("Path %s is not absolute", path) //nolint:staticcheck // Kafka's text
		}
		prefixes = append(prefixes, strings.TrimSuffix(path, "/")+"/")
	}
	return prefixes, nil
}

// file is the result of reading a properties file.
type file struct {
	values map[string]string
	err    error
}

func readFile(path string, system System) file {
	var entries []properties.Entry
	data, err := system.ReadFile(path)
	if err == nil {
		entries, err = properties.ParseUTF8(data)
	}
	if err != nil {
		err = fmt.Errorf("Could not read properties from file %s: %w", path, err) //nolint:staticcheck // Kafka's text
	}
	return file{properties.Map(entries), err}
}
