//go:build long || oracle

package clientconf

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/oracle"
	"tidemark/test/harness/recording"
)

// The key tables must have all of Kafka's keys, with its defaults and its errors.
func TestKeysAreKafkas(t *testing.T) {
	values := []string{"", "x", "-2", "-1", "0", " 1 ", "23", "1.5", "2147483648", "TRUE", "a,,b"}
	text := recording.Value(t, recording.Open(t), strings.Join(values, "|"), func() string {
		file := filepath.Join(t.TempDir(), "keys")
		java := oracle.Get(t, oracle.Version).App(t, "keys", "testdata/Keys.java", append([]string{file}, values...)...)
		<-java.Ended()
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err, java.Log())
		}
		return string(text)
	})
	security := regexp.MustCompile(`^(ssl|sasl|security|config)\.`)
	checkedLater := regexp.MustCompile(`^(bootstrap\.servers|auto\.offset\.reset|share\.)`)
	seen := 0
	for line := range strings.Lines(text) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		client, key := fields[0], fields[1]
		if security.MatchString(key) {
			continue
		}
		seen++
		if def := keysOf[client].Lookup(key); def == nil || def.Default != fields[2] {
			t.Errorf("%s %s: got %+v, want the default %q", client, key, def, fields[2])
		}
		for i, want := range fields[3:] {
			got := ""
			if _, err := keysOf[client].WithDefaults(map[string]string{key: values[i]}); err != nil {
				got = err.Error()
			}
			if got != want && !checkedLater.MatchString(key) {
				t.Errorf("%s %s=%s: got %q, want %q", client, key, values[i], got, want)
			}
		}
	}
	if ours := keysOf["producer"].Len() + keysOf["consumer"].Len(); seen != ours {
		t.Errorf("Kafka has %d keys, the tables have %d", seen, ours)
	}
}
