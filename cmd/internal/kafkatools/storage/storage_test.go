package storage

import (
	"encoding/base64"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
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
	for options, level := range map[string]int16{"": metadata.InitialLevel, "-s -r 4.0": 25, "-r 3.7": 19,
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
		image, err := metalog.ReadImage(vfs.OS(), dir)
		if err != nil || image.MetadataVersion() != level || image.Broker(7) == nil {
			t.Errorf("%s: level %d, broker %v, error %v", format, image.MetadataVersion(), image.Broker(7), err)
		}
	}
}

func TestErrorsWriteNothing(t *testing.T) {
	file, dir := configFile(t)
	for options, want := range map[string]string{
		"-S secret": "argument '[hidden]'", "-f a=1": "Unsupported feature: a", "--cluster-id=": "is empty",
		"-I 1": "No @ found", "-S SCRAM-SHA-256=[name=a,password=b,c]": "component: [hidden]", "@/no/file": "/no/file",
		"-r 4": "Unknown metadata.version", "-c /dev/null": "set log.dirs",
		`-S SCRAM-SHA-256=[name=a,password="b,c=d"]`: "configurations: [hidden]",
		`-S SCRAM-SHA-256=[name=a,password="b",c=d]`: "configurations: c",
	} {
		clitest.ExpectCombined(t, Tool, "format -t id -c "+file+" "+options, 1, want)
	}
	clitest.ExpectCombined(t, Tool, "info -c "+file, 1, dir+" does not exist")
}

func TestRandomUUID(t *testing.T) {
	var out strings.Builder
	for range 2 {
		Tool.Run(t.Context(), &cli.Env{Stdout: &out}, []string{"random-uuid"})
	}
	ids := strings.Fields(out.String())
	if _, err := kafka.ParseUUID(ids[0]); err != nil || ids[0] == ids[1] {
		t.Errorf("ids %q: %v", ids, err)
	}
}

func TestAddScram(t *testing.T) {
	file, dir := configFile(t)
	users := filepath.Join(t.TempDir(), "users")
	text := "\ufeff-S\r\nSCRAM-SHA-256=[name=user,password=pencil,salt=\"W22ZaJ0SNY7soEsUEjb6gQ==\"]\r\n" // RFC 7677
	if err := os.WriteFile(users, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.ExpectCombined(t, Tool, "format -t id -c "+file+" -S SCRAM-SHA-512=[name=bob,password=b] @"+users, 0,
		"(name='user', mechanism=1, salt=[hidden], storedKey=[hidden], serverKey=[hidden], iterations=4096)")
	tidemarktest.Start(t, tidemarktest.Options{Dir: dir})
	image, err := metalog.ReadImage(vfs.OS(), dir)
	if err != nil || image.ScramCredential("bob", 2) == nil || image.ScramCredential("user", 1) == nil {
		t.Fatalf("a user is missing: %v", err)
	}
	key := base64.StdEncoding.EncodeToString(image.ScramCredential("user", 1).StoredKey)
	if key != "WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=" {
		t.Errorf("stored key %s", key)
	}
}
