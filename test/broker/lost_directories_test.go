package broker_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/broker/ownership"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// If all disks fail at run time, the broker is live but not ready.
func TestNotReadyWithoutADisk(t *testing.T) {
	t.Parallel()
	d := brokertest.MakeTwoDisks(t)
	disk := &brokertest.BrokenDisk{Below: filepath.Dir(d.First), Err: syscall.EIO,
		Only: func(op faultfs.Op) bool { return op == faultfs.WriteAt }}
	disk.Well.Store(true)
	b, err := brokertest.StartOn(t, faultfs.Wrap(vfs.OS(), disk), false, d.First, d.Second)
	if err != nil {
		t.Fatal(err)
	}
	disk.Well.Store(false)
	c := brokertest.LedgerClient(t, b)
	for p := range int32(4) {
		if code := brokertest.ProduceOne(t, c, p); code != kerr.KafkaStorageError.Code {
			t.Errorf("produce to a-%d on a failed disk: %v", p, kerr.ErrorForCode(code))
		}
	}
	if code, body := brokertest.Get(t, b, "/ready"); code != http.StatusServiceUnavailable ||
		!strings.Contains(body, d.First) ||
		!strings.Contains(body, d.Second) {
		t.Errorf("/ready: %d %s", code, body)
	}
	if code, body := brokertest.Get(t, b, "/live"); code != http.StatusOK || body != "live\n" {
		t.Errorf("/live: %d %s", code, body)
	}
	_ = b.Stop(t.Context()) // a clean shutdown cannot write its files
}

// Without the directory of the metadata log the broker does not start, even if losses are accepted. The rejection names
// the command that serves the rest read-only.
func TestLostMetadataDirectoryIsRejected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		lose func(t *testing.T, dir string)
		dirs func(d brokertest.TwoDisks) []string
		want string
	}{
		{"missing", func(*testing.T, string) {}, nil, "has no " + layout.MetadataDir},
		{"below a plain file", func(t *testing.T, dir string) { brokertest.WriteFile(t, dir, "") }, nil, "cannot be used"},
		{"new and empty", func(t *testing.T, dir string) {
			if err := os.Mkdir(dir, 0o755); err != nil {
				t.Fatal(err)
			}
		}, nil, "has no " + layout.MetadataDir},
		{"left out", func(*testing.T, string) {}, func(d brokertest.TwoDisks) []string { return []string{d.Second} },
			"has no " + layout.MetadataDir},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := brokertest.MakeTwoDisks(t)
			brokertest.Rename(t, d.First, d.First+".aside")
			c.lose(t, d.First)
			dirs := []string{d.First, d.Second}
			if c.dirs != nil {
				dirs = c.dirs(d)
			}
			_, err := brokertest.StartOn(t, vfs.OS(), true, dirs...)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want a refusal with %q", err, c.want)
			}
			runNamedCommand(t, err)
		})
	}
}

// Log directories in another order: the rejection says where the metadata log is, and with that the broker starts.
func TestMetadataLogInAnotherDirectory(t *testing.T) {
	t.Parallel()
	d := brokertest.MakeTwoDisks(t)
	_, err := brokertest.StartOn(t, vfs.OS(), false, d.Second, d.First)
	if want := "--set metadata.log.dir=" + d.First; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want a refusal with %q", err, want)
	}
	b := brokertest.Start(t, d.Second+","+d.First, map[string]string{"metadata.log.dir": d.First})
	d.Check(t, b, false, 1)
}

// A metadata directory on a read-only mount can still be read, so the advice includes it.
func TestReadOnlyMetadataDirectoryIsInTheAdvice(t *testing.T) {
	t.Parallel()
	d := brokertest.MakeTwoDisks(t)
	disk := &brokertest.BrokenDisk{Below: d.First, Err: syscall.EROFS, Only: func(op faultfs.Op) bool {
		return op.Mutates() && op != faultfs.Open || op == faultfs.Lock
	}}
	_, err := brokertest.StartOn(t, faultfs.Wrap(vfs.OS(), disk), false, d.First, d.Second)
	want := ownership.ReadOnlyCommand([]string{d.First, d.Second})
	if err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Fatalf("got %v, want the advice %q", err, want)
	}
	runNamedCommand(t, err)
}
