package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/checkpoint"
	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

// configFile writes a configuration as a Windows editor saves it.
func configFile(t *testing.T) (file, dir string) {
	file, dir = filepath.Join(t.TempDir(), "server.properties"), filepath.Join(t.TempDir(), "data")
	text := "\ufefflog.dirs=" + dir + "\r\nnode.id=7\r\nlisteners=PLAINTEXT://:9092,CONTROLLER://:9093\r\n"
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file, dir
}

func TestBrokerStartsOnAFormattedDirectory(t *testing.T) {
	for options, level := range map[string]int16{"": metadata.MaxMetadataVersion, "-s -r 4.0": 25, "-r 3.7": 19,
		"-r 3.3": 7} {
		file, dir := configFile(t)
		format := "format -t my-cluster -c " + file + " " + options
		clitest.ExpectCombined(t, Tool, format, 0, "directory "+dir)
		b := tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
		if err := errors.Join(b.CreateTopic(t.Context(), "orders", 1, nil), b.Restart()); err != nil {
			t.Fatalf("%s: %v", format, err)
		}
		clitest.ExpectCombined(t, Tool, format, 1, "already formatted")
		clitest.ExpectCombined(t, Tool, format+" -g", 0, "All of the log directories")
		clitest.ExpectCombined(t, Tool, "info -c "+file, 0, "cluster.id=my-cluster")
		image, err := quorum.ReadImage(vfs.OS(), dir)
		if err != nil || image.MetadataVersion() != level || image.Broker(7) == nil {
			t.Errorf("%s: level %d, broker %v, error %v", format, image.MetadataVersion(), image.Broker(7), err)
		}
	}
}

func TestRefusalsWriteNothing(t *testing.T) {
	file, dir := configFile(t)
	for options, want := range map[string]string{
		"-S secret": "--add-scram is not supported", "-f a=1": "--feature is not supported", "--cluster-id=": "is empty",
		"-N": "--no-initial-controllers is not supported", "-I 1": "--initial-controllers is not supported",
		"-r 4": "Unknown metadata.version", "-c /dev/null": "set log.dirs",
	} {
		clitest.ExpectCombined(t, Tool, "format -t id -c "+file+" "+options, 1, want)
	}
	clitest.ExpectCombined(t, Tool, "version-mapping -r 4.0", 1, "version-mapping is not supported")
	clitest.ExpectCombined(t, Tool, "info -c "+file, 1, dir+" does not exist")
}

func TestRandomUUID(t *testing.T) {
	var out strings.Builder
	for range 2 {
		Tool.Run(t.Context(), &cli.Env{Stdout: &out}, []string{"random-uuid"})
	}
	ids := strings.Fields(out.String())
	if _, err := checkpoint.ParseID(ids[0]); err != nil || ids[0] == ids[1] {
		t.Errorf("ids %q: %v", ids, err)
	}
}
