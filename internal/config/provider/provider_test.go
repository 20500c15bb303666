package provider

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/java/properties"
)

var testSystem = System{
	LookupEnv: func(name string) (string, bool) {
		value, set := map[string]string{"A": "topsecret", "LARGE": strings.Repeat("x", 1<<20)}[name]
		return value, set
	},
	ReadFile: func(path string) ([]byte, error) {
		if path != "/etc/kafka/s" {
			return nil, fs.ErrNotExist
		}
		return []byte("\ufeffa=grün\r\n"), nil
	},
}

func declared(t *testing.T, lines string) map[string]string {
	t.Helper()
	entries, err := properties.Parse([]byte(Key + "=env, file\n" + Key + ".env.class=" + envClass + "\n" +
		Key + ".file.class=" + fileClass + "\n" + lines))
	if err != nil {
		t.Fatal(err)
	}
	return properties.Map(entries)
}

// The oracle test of package keystore compares more cases with Kafka.
func TestResolve(t *testing.T) {
	got, err := Resolve(declared(t, "a=${env:A} ${file:/etc/kafka/s:a} ${env:B} ${vault:A} ${A}"), testSystem)
	if want := "topsecret grün ${env:B} ${vault:A} ${A}"; got["a"] != want || err != nil {
		t.Errorf("got %q, %v; want %q", got["a"], err, want)
	}
}

func TestErrors(t *testing.T) {
	const paths = "\n" + Key + ".file.param.allowed.paths="
	for lines, want := range map[string]string{
		Key + ".env.class=io.VaultProvider":                            "env.class=io.VaultProvider is not supported",
		"sasl.jaas.config=${env:A} ${env:B}":                           `sasl.jaas.config: the environment variable "B"`,
		"password=${env:A}\n" + Key + ".env.param.allowlist.pattern=B": "does not allow the variable",
		"password=${env:A}\n" + Key + ".env.class=":                    "env.class is not set",
		"password=${file:/etc/kafka/s:a}" + paths + "/etc/kaf":         "does not allow the file",
		"password=${file:/srv/../etc/kafka/s:a}" + paths + "/srv":      "does not allow the file",
		"password=${file:/etc/kafka/s:b}" + paths + "/etc":             `has no key "b"`,
		"a=${file:/missing:a}":                                         "Could not read properties from file /missing",
		"a=" + strings.Repeat("${env:LARGE}", 17):                      "more than 16 MiB",
	} {
		_, err := Resolve(declared(t, lines), testSystem)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "topsecret") {
			t.Errorf("%q: got %v, want %q", lines, err, want)
		}
	}
}

func TestHoldsSecrets(t *testing.T) {
	for line, want := range map[string]bool{"ssl.key.password=a": true, `sasl.jaas.config=M required user_a="b";`: true,
		"ssl.key.password=${env:A}": false, "sasl.jaas.config=M required;": false, "log.dirs=a": false} {
		if got := HoldsSecrets(declared(t, line)); got != want {
			t.Errorf("%s: got %v", line, got)
		}
	}
}

func TestDirectories(t *testing.T) {
	root := t.TempDir()
	for name, text := range map[string]string{"in/..data/rack": "zone-a", "in/line": "a\\b\n", "in/binary": "\xff",
		"inner/other": "topsecret"} {
		name = filepath.Join(root, name)
		if os.MkdirAll(filepath.Dir(name), 0o755) != nil || os.WriteFile(name, []byte(text), 0o600) != nil {
			t.Fatal("cannot write", name)
		}
	}
	if err := os.Symlink("..data/rack", root+"/in/rack"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../inner", root+"/in/outside"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("../inner/other", root+"/in/leak"); err != nil {
		t.Fatal(err)
	}
	resolve := func(key, text string) (string, error) {
		got, err := Resolve(map[string]string{Key: "dir", Key + ".dir.class": directoryClass,
			Key + ".dir.param.allowed.paths": root + "/in", key: strings.ReplaceAll(text, "ROOT", root)}, LocalSystem())
		return strings.ReplaceAll(got[key], root, "ROOT"), err
	}
	if got, err := resolve("a", "${dir:ROOT/in:rack} ${dir:ROOT/in/:line}"); got != "zone-a a\\b\n" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, text := range []string{"${dir:ROOT/in:missing}", "${dir:ROOT/in/missing:a}", "${dir:ROOT/in:..data}",
		"${dir:ROOT/in/line:a}", "${dir:rack}", "${dir:ROOT/inner:other}", "${dir:ROOT/in/../inner:other}",
		"${dir:ROOT/in:../inner/other}", "${dir:ROOT/in/outside:other}", "${dir:ROOT/in:leak}"} {
		if got, err := resolve("a", text); got != text || err != nil {
			t.Errorf("%s: got %q, %v", text, got, err)
		}
		if _, err := resolve("password", text); err == nil {
			t.Errorf("%s has become a password", text)
		}
	}
	if _, err := resolve("a", "${dir:ROOT/in:binary}"); err == nil {
		t.Error("bytes that are no text were accepted")
	}
}

func everyKey(string) bool { return true }

func TestBrokerSettingsKeepNoPlaceholder(t *testing.T) {
	for _, line := range []string{"a=${env:B}", "a=${vault:A}", "a=${topsecret}", "a=${env}", "a=${env:A} ${env:A",
		`sasl.jaas.config=M required user_a="${vault:topsecret}";`, "a=${a${env:A}}", "a.rules=${env:B}",
		"a=${my-vault:A"} {
		_, err := ResolveAll(declared(t, line), testSystem, everyKey)
		key, _, _ := strings.Cut(line, "=")
		if err == nil || !strings.Contains(err.Error(), "fill in "+key+":") || strings.Contains(err.Error(), "topsecret") {
			t.Errorf("%s: got %v", line, err)
		}
	}
	if _, err := ResolveAll(map[string]string{"password": "${env:A}"}, testSystem, everyKey); err == nil {
		t.Error("without any provider, the placeholder has become a password")
	}
	odd := System{LookupEnv: func(string) (string, bool) { return "a${env:B}", true }}
	for text, want := range map[string]string{"${env:A}": "a${env:B}", "$a{b}$": "$a{b}$", "a${b": "a${b",
		"RULE:(?<cn>.*)/${cn}/": "RULE:(?<cn>.*)/${cn}/"} {
		if got, err := ResolveAll(declared(t, "a.rules="+text), odd, everyKey); got["a.rules"] != want || err != nil {
			t.Errorf("%s: got %q, %v", text, got["a.rules"], err)
		}
	}
}

func TestLinksStayInsideTheAllowedPaths(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"mount/..2027/f", "other/f"} {
		name = filepath.Join(root, name)
		if os.MkdirAll(filepath.Dir(name), 0o755) != nil || os.WriteFile(name, []byte("a=b"), 0o600) != nil {
			t.Fatal("cannot write", name)
		}
	}
	for link, target := range map[string]string{"mount/..data": "..2027", "mount/f": "..data/f", "alias": "mount",
		"mount/dir": "../other", "mount/file": root + "/other/f"} {
		if err := os.Symlink(target, filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		allowed, path string
		isRead        bool
	}{{"mount", "mount/f", true}, {"mount/f", "mount/f", true}, {"alias", "alias/f", true},
		{"mount", "mount/dir/f", false}, {"mount", "mount/file", false}, {"mount," + root + "/other", "mount/file", true}} {
		got, err := ResolveAll(declared(t, "a=${file:"+root+"/"+c.path+":a}\n"+
			Key+".file.param.allowed.paths="+root+"/"+c.allowed), LocalSystem(), everyKey)
		if (got["a"] == "b") != c.isRead || (err == nil) != c.isRead {
			t.Errorf("%+v: got %q, %v", c, got["a"], err)
		}
	}
}
