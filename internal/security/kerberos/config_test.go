package kerberos

import (
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"

	"tidemark/test/harness/must"
)

func TestLoadConfig(t *testing.T) {
	files := fstest.MapFS{
		"main": {Data: []byte("includedir d\n[libdefaults]\n default_realm = LATE\n dns_canonicalize_hostname = fallback\n" +
			"\tclockskew=60\n[realms]\n B = {\n kdc = b.test\n }\n")},
		"d/a.conf":     {Data: []byte("[libdefaults]\ndefault_realm = \"A\"\n[realms]\nA = {\nkdc = a.test:99\n}")},
		"d/a.conf.old": {Data: []byte("include missing")},
		"cycle":        {Data: []byte("include cycle")},
	}
	load := func(name string, properties map[string]string) (Config, error) {
		return LoadConfig(Environment{Properties: properties, Getenv: func(string) string { return name },
			ReadDir: files.ReadDir, ReadText: func(name string) (string, error) {
				data, err := fs.ReadFile(files, strings.TrimPrefix(name, "/"))
				return string(data), err
			}})
	}
	for want, c := range map[string]Config{
		"A 1m0s A[a.test:99] B[b.test:88]": must.Value(load("main", nil)),
		"A 5m0s A[a.test:99]": must.Value(load("main",
			map[string]string{"java.security.krb5.conf": "d/a.conf"})),
		" 5m0s": must.Value(load("", nil)),
		"P 5m0s P[p.test:88]": must.Value(load("", map[string]string{"java.security.krb5.realm": "P",
			"java.security.krb5.kdc": "p.test"})),
	} {
		got := fmt.Sprint(c.DefaultRealm(), " ", c.settings.LibDefaults.Clockskew)
		for _, realm := range c.settings.Realms {
			got += fmt.Sprint(" ", realm.Realm, realm.KDC)
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for name, want := range map[string]string{"missing": "does not exist", "cycle": "files are included"} {
		_, err := load(name, nil)
		wantError(t, err, want)
	}
}
