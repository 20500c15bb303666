package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/vfs"
)

// In Python, a forked child neither stops the broker nor keeps it alive. However, a child that C code forks without
// exec delays the cleanup after SIGKILL until it exits too. In Node, the broker stops with the Worker that started it,
// and does not keep the event loop alive.

// serveFixture is serve with --temporary or --stop-on-stdin, which the Python, npm and Java packages use.
func serveFixture(ctx context.Context, env *cli.Env, o serveOptions) (err error) {
	// Neither a signal nor a write to a parent that has exited may end the process before it has cleaned up.
	ctx, stopSignals := signal.NotifyContext(ctx, cli.StopSignals()...)
	defer stopSignals()
	signal.Ignore(syscall.SIGPIPE)
	if o.stopOnStdin && !o.check {
		ctx = cancelOnInput(ctx, env.Stdin)
	}
	if o.temporary {
		var dir *os.File
		if dir, err = o.createTemporary(); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, removeTemporary(dir)) }()
	}
	if err = serve(ctx, env, o); errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return nil
	}
	return err
}

// adaptToTests applies --test-defaults and --temporary to the options of a broker. The user's configs take precedence.
func (o serveOptions) adaptToTests(options *broker.Options) {
	if !o.testDefaults && !o.temporary {
		return
	}
	options.ForTests = true
	options.TestDefaults = true
	props := map[string]string{
		"offsets.topic.num.partitions":                 "1",
		"transaction.state.log.num.partitions":         "1",
		"share.coordinator.state.topic.num.partitions": "1",
	}
	if o.temporary {
		// In a directory that is kept, retention would delete old records before a test could read them.
		props["log.initial.task.delay.ms"] = "0"
		options.FS = vfs.Unsynced()
	}
	maps.Copy(props, options.Properties)
	broker.RemoveGroupDelays(props)
	options.Properties = props
}

// cancelOnInput returns a context that ends when stdin has data or is closed. The kernel closes a pipe however the
// parent exits. Data lets the parent stop the broker even if a forked child keeps the pipe open.
func cancelOnInput(ctx context.Context, stdin io.Reader) context.Context {
	if file, ok := stdin.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			// A SIGKILL for the parent's process group must not reach the broker, and Java cannot start a child in a
			// new group. The call fails only if this process already has its own.
			_, _ = syscall.Setsid()
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.CopyN(io.Discard, stdin, 1)
	}()
	return ctx
}

// createTemporary creates and opens the directory of --temporary, and stores its path in o.data. Because Mkdir fails
// for any existing path, the directory cannot hold earlier data.
func (o *serveOptions) createTemporary() (*os.File, error) {
	if o.readOnly || o.check {
		return nil, errors.New("--temporary cannot be combined with --read-only or --check")
	}
	if o.data == "" {
		o.data = filepath.Join(os.TempDir(), "tidemark-"+rand.Text())
	}
	path, err := filepath.Abs(o.data)
	if err != nil {
		return nil, err
	}
	if strings.Contains(path, ",") {
		return nil, fmt.Errorf("--temporary needs a single directory, but %s has a comma: change --data or TMPDIR", path)
	}
	o.data = path + "/" // the slash keeps a space at the end of the name from being trimmed
	from, err := o.settings()
	if err != nil {
		return nil, err
	}
	if dirs := config.LogDirs(from.properties); len(dirs) != 1 || filepath.Clean(dirs[0]) != path {
		return nil, errors.New("--temporary takes its directory from --data: remove --set log.dirs")
	}
	if err := os.Mkdir(path, 0o700); errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s already exists, and --temporary deletes its directory: give a new path, or omit --data",
			path)
	} else if err != nil {
		return nil, fmt.Errorf("cannot create the temporary directory: %w; change --data or TMPDIR", err)
	}
	return os.Open(path)
}

// removeTemporary deletes and closes dir, unless something else has taken its path. While a directory is open, no other
// file can get its inode number.
func removeTemporary(dir *os.File) error {
	defer dir.Close()
	created, createdErr := dir.Stat()
	found, err := os.Lstat(dir.Name())
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || createdErr != nil:
		return errors.Join(err, createdErr)
	case !os.SameFile(created, found):
		return fmt.Errorf("%s was not deleted, because it is no longer the directory that --temporary created", dir.Name())
	}
	return os.RemoveAll(dir.Name())
}
