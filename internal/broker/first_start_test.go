package broker

import (
	"os"
	"path/filepath"
	"testing"
)

func TestBadSecuritySettingsFormatNothing(t *testing.T) {
	for protocol, want := range map[string]string{"SSL": "missing.p12", "SASL_PLAINTEXT": "JAAS"} {
		dir := t.TempDir()
		startFails(t, dir, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0," + protocol + "://127.0.0.1:0",
			"ssl.keystore.location": filepath.Join(dir, "missing.p12"), "ssl.keystore.password": "secret",
			"sasl.enabled.mechanisms": "PLAIN"}, want)
		if _, err := os.Stat(filepath.Join(dir, "meta.properties")); err == nil {
			t.Errorf("%s: the directory was formatted", protocol)
		}
	}
}
