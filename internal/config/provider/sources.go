package provider

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"tidemark/internal/java/properties"
	"tidemark/internal/security/secretfile"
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
	admit, err := allowedPaths(props, allowKey)
	if err != nil {
		return nil, err
	}
	read := map[string]file{}
	return func(path, name string) (string, error) {
		if path == "" {
			return "", missingError("the placeholder needs a file and a key, as in ${file:/etc/secrets.properties:password}")
		}
		path, err := admit(path)
		if err != nil {
			return "", err
		}
		if _, done := read[path]; !done {
			if len(read) == maxFiles {
				return "", fmt.Errorf("the placeholders refer to more than %d files", maxFiles)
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

// directories supplies whole files from the directories at or below the paths in allowKey, which suits mounted
// Kubernetes secrets. As in Kafka, a trailing newline is part of the value.
func directories(props map[string]string, allowKey string, system System) (source, error) {
	admit, err := allowedPaths(props, allowKey)
	if err != nil {
		return nil, err
	}
	return func(path, name string) (string, error) {
		if path == "" || strings.Contains(name, "/") {
			return "", missingError("the placeholder needs a directory and a file, as in ${dir:/etc/secrets:password}")
		}
		dir, err := admit(path)
		if err != nil {
			return "", err
		}
		file, err := admit(strings.TrimSuffix(dir, "/") + "/" + name) // the file may be a link too
		if err != nil {
			return "", err
		}
		data, err := system.ReadFile(file)
		switch {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, secretfile.ErrNotRegular):
			return "", missingError(fmt.Sprintf("the directory %q has no file %q", path, name))
		case err == nil && !utf8.Valid(data):
			err = errors.New("it is not UTF-8 text")
		case err == nil:
			return string(data), nil
		}
		//nolint:staticcheck // Kafka's text
		return "", fmt.Errorf("Could not read file %s for property %s: %w", filepath.Join(path, name), name, err)
	}, nil
}

// allowedPaths returns a function that checks a path against the list in allowKey. The caller must read the path that
// it returns, which has no symbolic links and no "..".
//
// A link must lead to an allowed path. The links in a volume that Kubernetes mounts do, because they stay inside it.
func allowedPaths(props map[string]string, allowKey string) (admit func(path string) (string, error), err error) {
	if props[allowKey] == "" {
		return func(path string) (string, error) { return path, nil }, nil
	}
	var allowed []string
	for path := range strings.SplitSeq(strings.TrimRight(props[allowKey], ","), ",") {
		if path = filepath.Clean(strings.TrimSpace(path)); !filepath.IsAbs(path) {
			return nil, fmt.Errorf("%s: Path %s is not absolute", allowKey, path)
		}
		allowed = append(allowed, path)
		if target, err := filepath.EvalSymlinks(path); err == nil {
			allowed = append(allowed, target)
		}
	}
	isAllowed := func(path string) bool {
		return slices.ContainsFunc(allowed, func(dir string) bool {
			return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
		})
	}
	return func(path string) (string, error) {
		if path = filepath.Clean(path); !isAllowed(path) {
			return "", missingError(fmt.Sprintf("%s does not allow the file or directory %q", allowKey, path))
		}
		target, err := filepath.EvalSymlinks(path)
		if err != nil {
			return path, nil //nolint:nilerr // reading the path fails for the same reason
		}
		if !isAllowed(target) {
			return "", missingError(fmt.Sprintf("a symbolic link leads from %q out of %s: add its target to that list",
				path, allowKey))
		}
		return target, nil
	}, nil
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
