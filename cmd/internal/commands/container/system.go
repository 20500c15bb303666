package container

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"unicode/utf16"

	"tidemark/internal/config"
	"tidemark/internal/java/textfile"
)

// load builds this container's startConfig. The argument is the file that "configure" wrote, or "".
func (c *commands) load(ctx context.Context, edited string) (s *startConfig, err error) {
	in := input{variables: map[string]string{}, exists: exists, read: textfile.Read,
		volume: inspectVolume}
	in.mounts, in.temporary = mountPoints()
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		in.variables[name] = value
	}
	if err := readValueFiles(in.variables); err != nil {
		return nil, err
	}
	in.shell = func(command string) (string, error) {
		cmd := exec.CommandContext(ctx, "bash", "-c", command)
		cmd.Stderr = c.env.Stderr
		output, err := cmd.Output()
		return string(output), err
	}
	if in.mounted, err = c.readMounted(); err != nil {
		return nil, err
	}
	if in.fixed, err = c.readProperties(bitnamiFiles...); err != nil {
		return nil, err
	}
	if in.edited, err = c.readProperties(edited); err != nil {
		return nil, err
	}
	return translate(in)
}

// exists also returns true if permissions prevent the check.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR)
}

// readValueFiles replaces each of Bitnami's NAME_FILE variables with NAME, set to the contents of the file.
func readValueFiles(variables map[string]string) error {
	for name, file := range kafkaVariables(variables) {
		// Some OAuth and Tidemark config names really end in ".file", so their variables are left alone.
		if file = unquote(file); file == "" || matches("*OAUTHBEARER* *TIDEMARK*", name) ||
			!matches("KAFKA_CFG_*_FILE KAFKA_*_PASSWORD*_FILE KAFKA_*_USER*_FILE KAFKA_*CLUSTER_ID_FILE "+
				"KAFKA_INITIAL_CONTROLLERS_FILE", name) {
			continue
		}
		value, err := textfile.Read(file)
		if err != nil {
			return fmt.Errorf("cannot read the file in %s: %w", name, errors.Unwrap(err))
		}
		delete(variables, name)
		variables[strings.TrimSuffix(name, "_FILE")] = value
	}
	return nil
}

const bitnamiConfigFile = "/bitnami/kafka/config/server.properties"

// These are the places where users put a server.properties. Later files override earlier ones.
var (
	mountedFiles = []string{"/etc/kafka/docker/server.properties",
		"/opt/bitnami/kafka/config/kraft/server.properties", "/opt/bitnami/kafka/config/server.properties",
		"/mnt/shared/config/server.properties"}
	bitnamiFiles = []string{"/opt/bitnami/kafka/conf/server.properties",
		"/bitnami/kafka/config/kraft/server.properties", bitnamiConfigFile}
)

// readMounted reads the files that variables override. In the image's sample file, only the user's changes count.
func (c *commands) readMounted() (map[string]string, error) {
	const sample, original = "/opt/kafka/config/server.properties", "/usr/share/tidemark/server.properties"
	properties, errSample := c.readProperties(sample)
	defaults, errOriginal := c.readProperties(original)
	mounted, errMounted := c.readProperties(mountedFiles...)
	if err := errors.Join(errSample, errOriginal, errMounted); err != nil {
		return nil, err
	}
	mounts, _ := mountPoints()
	if firstLine(sample) == firstLine(original) && !slices.Contains(mounts, sample) { // edited, not replaced
		maps.DeleteFunc(properties, func(key, value string) bool { return value != "" && defaults[key] == value })
	}
	maps.Copy(properties, mounted)
	return properties, nil
}

// firstLine returns "" if the file cannot be read.
func firstLine(file string) string {
	text, _ := textfile.Read(file)
	line, _, _ := strings.Cut(text, "\n")
	return line
}

// mountPoints returns nothing if /proc is not mounted.
func mountPoints() (points, temporary []string) {
	table, _ := os.ReadFile("/proc/self/mountinfo")
	return parseMounts(string(table))
}

// temporaryRoot matches the source directory of an anonymous volume, and of an emptyDir in Kubernetes.
var temporaryRoot = regexp.MustCompile(`/volumes/[0-9a-f]{64}(/|$)|/kubernetes\.io~empty-dir/`)

// parseMounts returns the mount points in a mountinfo file, and those of them that are temporary.
func parseMounts(table string) (points, temporary []string) {
	const root, point = 3, 4
	for line := range strings.Lines(table) {
		if fields := strings.Fields(line); len(fields) > point {
			points = append(points, fields[point])
			if temporaryRoot.MatchString(fields[root]) || strings.Contains(line, " - tmpfs ") {
				temporary = append(temporary, fields[point])
			}
		}
	}
	return points, temporary
}

// readProperties merges the files that exist.
func (c *commands) readProperties(files ...string) (map[string]string, error) {
	merged := map[string]string{}
	for _, file := range files {
		text, err := textfile.ReadBytes(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return nil, err
		}
		properties, remarks, err := config.ParseProperties(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		for _, remark := range remarks {
			c.log.Warn(remark, "file", file)
		}
		maps.Copy(merged, properties)
	}
	return merged, nil
}

func formatProperties(properties map[string]string) []byte {
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		text = fmt.Appendf(text, "%s=%s\n", escape(key, `\ =:#!`), escape(properties[key], `\ `))
	}
	return text
}

func escape(text, special string) []byte {
	var out []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		switch {
		case unit < ' ' || unit > '~':
			out = fmt.Appendf(out, `\u%04x`, unit)
		case strings.ContainsRune(special, rune(unit)):
			out = append(out, '\\', byte(unit))
		default:
			out = append(out, byte(unit))
		}
	}
	return out
}

// runInitScripts runs the user's scripts before the first start on a volume, as Bitnami's image does.
func (c *commands) runInitScripts(ctx context.Context) error {
	const done = "/bitnami/kafka/.user_scripts_initialized"
	const nested = "_TIDEMARK_IN_INIT_SCRIPT"                       // a script may start a temporary broker
	scripts, _ := filepath.Glob("/docker-entrypoint-initdb.d/*.sh") // the pattern is a constant
	if len(scripts) == 0 || exists(done) || os.Getenv(nested) != "" {
		return nil
	}
	for _, script := range scripts {
		cmd := exec.CommandContext(ctx, "bash", script)
		cmd.Stdout, cmd.Stderr = c.env.Stdout, c.env.Stderr
		cmd.Env = append(os.Environ(), nested+"=1")
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("run %s: %w", script, err)
		}
	}
	if err := os.WriteFile(done, nil, 0o644); err != nil {
		c.log.Warn("the init scripts will run again at the next startup", "error", err)
	}
	return nil
}

// reapOrphans reaps orphaned processes, as PID 1 must. Otherwise every health check that leaves a child running would
// add a zombie.
func reapOrphans() {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	for {
		if pid, _ := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); pid <= 0 {
			<-ended
		}
	}
}
