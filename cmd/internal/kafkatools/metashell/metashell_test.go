package metashell

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/kafka/metadata"
	"tidemark/tidemarktest"
)

func TestSources(t *testing.T) {
	dir := t.TempDir()
	clitest.Produce(t, tidemarktest.Start(t, tidemarktest.Options{Dir: dir}).Addr(), "orders", "a")
	folder := filepath.Join(dir, "__cluster_metadata-0")
	segment := filepath.Join(folder, "00000000000000000000.log")
	for _, source := range []string{dir, folder + "/", segment} {
		clitest.Expect(t, Tool, "-s "+source+" ls image/topics/byName", 0, "orders")
	}
	for _, source := range []string{t.TempDir(), dir + "/meta.properties", dir + "/orders-0/00000000000000000000.log"} {
		clitest.ExpectCombined(t, Tool, "-s "+source+" ls", 1, "Give --snapshot a .checkpoint file")
	}
	data, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	cut := filepath.Join(t.TempDir(), "cut.checkpoint")
	if err := os.WriteFile(cut, data[:len(data)-1], 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.ExpectCombined(t, Tool, "-s "+cut+" ls", 0, "The metadata shown is incomplete")
}

func TestSecretsAndDefaultQuotas(t *testing.T) {
	delta := metadata.NewDelta(metadata.NewImage())
	for _, r := range []metadata.Record{
		{Body: &metadata.ConfigRecord{ResourceType: metadata.ResourceBroker, Name: "ssl.key.password", Value: new("x")}},
		{Body: &metadata.UserScramCredentialRecord{Name: "alice", Mechanism: 2, StoredKey: []byte("x"), Iterations: 4096}},
		{Body: &metadata.ClientQuotaRecord{Entity: []metadata.QuotaEntity{{Type: "user"}}, Key: "rate", Value: 5}},
	} {
		if err := delta.Replay(r); err != nil {
			t.Fatal(err)
		}
	}
	var out strings.Builder
	s := &shell{root: rootNode(delta.Image()), directory: "/image", out: bufio.NewWriter(&out)}
	s.cat([]string{"configs/BROKER/*", "scram/*512/alice", "clientQuotas/user(<default>)/rate"})
	const want = "[redacted]\n" +
		"ScramCredentialData(salt=[redacted], storedKey=[redacted], serverKey=[redacted], iterations=4096)\n5.0\n"
	if err := s.out.Flush(); err != nil || out.String() != want {
		t.Errorf("got %q, %v", &out, err)
	}
}

func TestComplete(t *testing.T) {
	s := &shell{root: rootNode(metadata.NewImage()), directory: "/image"}
	for line, want := range map[string]string{
		"": "", "hi": "story ", "man t": "ree ", "ls to": "pics/", "ls topics/": "by", "cat a ../local/v": "ersion ",
		"ls /i": "mage/", "ls c": "", "ls none/": "",
	} {
		if got, _ := s.complete(line); got != want {
			t.Errorf("%q is completed with %q, want %q", line, got, want)
		}
	}
}

func TestColumns(t *testing.T) {
	for width, want := range map[int]string{0: "a\nbbb\nc\n", 10: "a    c\nbbb  \n", 80: "a  bbb  c\n"} {
		if got := columns([]string{"a", "bbb", "c"}, width); got != want {
			t.Errorf("width %d: %q, want %q", width, got, want)
		}
	}
}
