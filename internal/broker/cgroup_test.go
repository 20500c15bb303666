package broker_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// kernelFiles hides the sizes of files in /proc and /sys, as the kernel does.
type kernelFiles struct{ vfs.FS }

func (k kernelFiles) Open(name string) (vfs.File, error) {
	f, err := k.FS.Open(name)
	if err != nil || strings.HasPrefix(name, "/data") {
		return f, err
	}
	return unsizedFile{f}, nil
}

type unsizedFile struct{ vfs.File }

func (unsizedFile) Stat() (fs.FileInfo, error) { return nil, errors.ErrUnsupported }

func TestMemoryBudgetFollowsTheCgroup(t *testing.T) {
	t.Parallel()
	type files = map[string]string
	const v1, small, large = "5:cpu:/other\n4:memory:/docker/x\n0::/", "134217728", "8589934592"
	for _, c := range []struct {
		name, cgroup string
		limits       files
		set          string
		wantMiB      int64
	}{
		{"no cgroup", "", nil, "", 256},
		{"v2", "0::/", files{"memory.max": small}, "", 32},
		{"v2 without a limit", "0::/", files{"memory.max": "max"}, "", 256},
		{"memory.high", "0::/a/b", files{"a/b/memory.max": large, "a/memory.high": small}, "", 32},
		{"a higher memory.high", "0::/", files{"memory.max": small, "memory.high": large}, "", 32},
		{"a large limit", "0::/", files{"memory.max": large}, "", 256},
		{"the minimum", "0::/", files{"memory.max": "33554432"}, "", 16},
		{"a lower parent", "0::/a/b", files{"a/b/memory.max": large, "a/memory.max": small}, "", 32},
		{"a higher parent", "0::/a/b:c", files{"a/b:c/memory.max": small, "a/memory.max": large}, "", 32},
		{"outside the namespace", "0::/../a", files{"memory.max": small}, "", 256},
		{"v1 on the host", v1, files{"memory/docker/x/memory.limit_in_bytes": small}, "", 32},
		{"v1 in a container", v1, files{"memory/memory.limit_in_bytes": small}, "", 32},
		{"v1 without a limit", v1, files{"memory/memory.limit_in_bytes": "9223372036854771712",
			"memory/other/memory.limit_in_bytes": small}, "", 256},
		{"the key is set", "0::/", files{"memory.max": small}, "268435456", 256},
	} {
		t.Run(c.name, func(t *testing.T) {
			mem := vfs.NewMem()
			put := func(name, text string) {
				err := errors.Join(mem.MkdirAll(path.Dir(name), 0o755), vfs.WriteFileAtomic(mem, name, []byte(text+"\n")))
				if err != nil {
					t.Fatal(err)
				}
			}
			put("/proc/self/cgroup", c.cgroup)
			for name, limit := range c.limits {
				put("/sys/fs/cgroup/"+name, limit)
			}
			props := map[string]string{"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: ""}
			if c.set != "" {
				props[config.MemoryKey] = c.set
			}
			var logged strings.Builder
			b := must.Value(brokertest.TryStart(t, broker.Options{FS: kernelFiles{mem}, Properties: props,
				Logger: slog.New(slog.NewTextHandler(&logged, nil))}))
			brokertest.Stop(t, b)
			if got := b.Config().MemoryBytes; got != c.wantMiB<<20 {
				t.Errorf("budget: got %d, want %d MiB", got, c.wantMiB)
			}
			if strings.Contains(logged.String(), "memory budget lowered") != (c.wantMiB < 256) {
				t.Errorf("log:\n%s", &logged)
			}
		})
	}
}
