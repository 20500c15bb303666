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
	"slices"
	"strings"
	"syscall"
	"unicode/utf16"

	"tidemark/internal/config"
)

// load makes the plan for this container. edited is the file that "configure" wrote, or "".
func (c *commands) load(ctx context.Context, edited string) (p *plan, err error) {
	in := input{variables: map[string]string{}, mounts: mountPoints(), exists: exists}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		in.variables[name] = value
	}
	in.shell = func(command string) (string, error) {
		cmd := exec.CommandContext(ctx, "bash", "-c", command)
		cmd.Stderr = c.env.Stderr
		output, err := cmd.Output()
		return string(output), err
	}
	if in.mounted, err = c.readProperties(configFiles(in.mounts)...); err != nil {
		return nil, err
	}
	if in.edited, err = c.readProperties(edited); err != nil {
		return nil, err
	}
	return translate(in)
}

// exists also returns true for a file that it is not allowed to look for.
func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// configFiles returns the places where users mount a server.properties.
func configFiles(mounts []string) []string {
	files := []string{"/mnt/shared/config/server.properties", "/bitnami/kafka/config/server.properties",
		"/opt/bitnami/kafka/config/server.properties"}
	const sample = "/opt/kafka/config/server.properties" // the image's own copy does not count
	if slices.Contains(mounts, sample) || slices.Contains(mounts, filepath.Dir(sample)) {
		files = append(files, sample)
	}
	return files
}

// mountPoints returns nothing if /proc is not mounted.
func mountPoints() []string {
	table, _ := os.ReadFile("/proc/self/mounts")
	var points []string
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) > 1 {
			points = append(points, fields[1])
		}
	}
	return points
}

// readProperties reads the first of the files that exists.
func (c *commands) readProperties(files ...string) (map[string]string, error) {
	for _, file := range files {
		text, err := os.ReadFile(file)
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
		return properties, nil
	}
	return nil, nil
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
	scripts, _ := filepath.Glob("/docker-entrypoint-initdb.d/*.sh") // the pattern is a constant
	if len(scripts) == 0 || exists(done) {
		return nil
	}
	for _, script := range scripts {
		cmd := exec.CommandContext(ctx, "bash", script)
		cmd.Stdout, cmd.Stderr = c.env.Stdout, c.env.Stderr
		if err := cmd.Run(); err != nil {
			return fmt.Errorf("run %s: %w", script, err)
		}
	}
	return os.WriteFile(done, nil, 0o644)
}

// reapOrphans does the duty of process 1. Without it, every health check that leaves a child running adds a zombie.
func reapOrphans() {
	ended := make(chan os.Signal, 1)
	signal.Notify(ended, syscall.SIGCHLD)
	for {
		if pid, _ := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); pid <= 0 {
			<-ended
		}
	}
}
