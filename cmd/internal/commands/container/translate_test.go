package container

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"tidemark/internal/java/properties"
)

// TestTranslate prints the settings that differ from those of a container without variables. An input line is a
// variable, or starts with "mount", "temporary", "exists", "mounted", "fixed", "edited" or "volume".
// The shell knows only echo.
func TestTranslate(t *testing.T) {
	bare, err := translate(parseInput(""))
	if err != nil {
		t.Fatal(err)
	}
	datadriven.RunTest(t, "testdata/translate", func(t *testing.T, d *datadriven.TestData) string {
		s, err := translate(parseInput(d.Input))
		if err != nil {
			return "error: " + err.Error()
		}
		if d.Input != "" {
			maps.DeleteFunc(s.properties, func(key, value string) bool {
				usual, set := bare.properties[key]
				return set && usual == value
			})
		}
		return describe(s)
	})
}

func parseInput(text string) input {
	lines := map[string]map[string]string{"": {}, "mount": {}, "exists": {}, "mounted": {}, "edited": {},
		"fixed": {}, "volume": {}, "temporary": {}}
	for _, line := range split(text, "\n") {
		kind, rest, _ := strings.Cut(line, " ")
		if lines[kind] == nil {
			kind, rest = "", line
		}
		name, value, _ := strings.Cut(rest, "=")
		lines[kind][name] = value
	}
	return input{variables: lines[""], mounts: slices.Collect(maps.Keys(lines["mount"])), mounted: lines["mounted"],
		edited: lines["edited"], fixed: lines["fixed"],
		temporary: slices.Collect(maps.Keys(lines["temporary"])),
		volume: func(*startConfig) volume {
			return volume{lines["volume"]["from"] == "kafka", convention(lines["volume"]["convention"])}
		},
		exists: func(path string) bool { _, found := lines["exists"][path]; return found },
		shell: func(command string) (string, error) {
			if output, found := strings.CutPrefix(command, "echo "); found {
				return output + "\n", nil
			}
			return "", errors.New("not found")
		}}
}

func describe(s *startConfig) string {
	out := formatProperties(s.properties)
	if s.clusterID != "" || s.logLevel != 0 {
		out = fmt.Appendf(out, "cluster %q, level %v\n", s.clusterID, s.logLevel)
	}
	if s.initialControllers != "" {
		out = fmt.Appendf(out, "format with %s\n", s.initialControllers)
	}
	if len(s.scramUsers) > 0 {
		out = fmt.Appendf(out, "SCRAM users %v\n", s.scramUsers)
	}
	for _, t := range s.topics {
		out = fmt.Appendf(out, "topic %s, %d partitions\n", t.name, t.partitions)
		for _, key := range slices.Sorted(maps.Keys(t.configs)) {
			out = fmt.Appendf(out, "  %s=%s\n", key, *t.configs[key])
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.ignored)) {
		out = fmt.Appendf(out, "ignored %s: %s\n", name, s.ignored[name])
	}
	return string(out) + strings.Join(s.warnings, "\n")
}

func noFile(string) bool { return false }

func TestEnvFileSavedOnWindows(t *testing.T) {
	s, err := translate(input{exists: noFile,
		variables: map[string]string{"\ufeffKAFKA_NUM_PARTITIONS": "\"3\"\r"}})
	if err != nil || s.properties["num.partitions"] != "3" {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestOneTopicPerLine(t *testing.T) {
	for _, separator := range []string{"\n", `$'\n'`} {
		s, err := translate(input{exists: noFile, variables: map[string]string{"KAFKA_CREATE_TOPICS_SEPARATOR": separator,
			"KAFKA_CREATE_TOPICS": "a:1:1:compact,delete\nnews:2:1\n"}})
		if err != nil || len(s.topics) != 2 || s.topics[1].name != "news" {
			t.Errorf("%q: got %+v, %v", separator, s, err)
		}
	}
}

func TestFormattedPropertiesReadBack(t *testing.T) {
	want := map[string]string{"#a b=c:": " x\nlog.dirs=/y\\", "rack": "Zürich 🌊", "empty": ""}
	entries, err := properties.Parse(formatProperties(want))
	if got := properties.Map(entries); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}

// The other images paste a variable into a properties file.
func TestValuesAreReadLikeProperties(t *testing.T) {
	for text, want := range map[string]string{
		"M required \\\n  a=\"1\" \\\r\n  b=\"2\";\n": `M required a="1" b="2";`,
		`M required \ a="1";`:                         `M required  a="1";`,
		`a\nb\\c\d\u00fc\=`:                           "a\nb\\cdü=",
		"#grün":                                       "#grün",
		"BEGIN\nAAA=\nEND":                            "BEGIN\nAAA=\nEND",
		"a\nnum.partitions=3":                         "a",
	} {
		for _, name := range []string{"KAFKA_SSL_KEYSTORE_KEY", "KAFKA_CFG_SSL_KEYSTORE_KEY"} {
			s, err := translate(input{exists: noFile, variables: map[string]string{name: text}})
			if err != nil || s.properties["ssl.keystore.key"] != want {
				t.Errorf("%s=%q: got %+v, %v", name, text, s, err)
			}
		}
	}
	_, err := translate(input{exists: noFile, variables: map[string]string{"KAFKA_SSL_KEY_PASSWORD": `top\usecret`}})
	if text := fmt.Sprint(err); !strings.Contains(text, "KAFKA_SSL_KEY_PASSWORD") || strings.Contains(text, "secret") {
		t.Errorf("a bad escape: %v", err)
	}
}

func TestTemporaryMounts(t *testing.T) {
	const format = "1 2 8:1 %s %s rw,relatime shared:1 - %s /dev/sda1 rw\n"
	points, temporary := parseMounts(fmt.Sprintf(format, "/var/lib/docker/volumes/app_kafka/_data", "/named", "ext4") +
		fmt.Sprintf(format, "/var/lib/docker/volumes/"+strings.Repeat("0f", 32)+"/_data", "/anonymous", "ext4") +
		fmt.Sprintf(format, "/var/lib/kubelet/pods/1/volumes/kubernetes.io~empty-dir/a", "/pod", "xfs") +
		fmt.Sprintf(format, "/", "/memory", "tmpfs"))
	if len(points) != 4 || points[0] != "/named" || !slices.Equal(temporary, points[1:]) {
		t.Errorf("got %q, of which %q are temporary", points, temporary)
	}
}

func TestTakeoverOfABucketNeedsAnArgument(t *testing.T) {
	const key, variable = "tidemark.remote.recovery=", "KAFKA_CFG_TIDEMARK_REMOTE_RECOVERY"
	const argument = argumentsVariable + "=" + variable + "\n" + variable + "=local\n"
	for text, refused := range map[string]bool{
		"KAFKA_TIDEMARK_REMOTE_RECOVERY=local":    true,
		variable + "=bucket":                      true,
		"mounted " + key + "local":                true,
		"fixed " + key + "bucket":                 true,
		"edited " + key + "local":                 true,
		argument + "fixed " + key + "bucket":      true,
		argument + "edited " + key + "bucket":     true,
		argument:                                  false,
		argument + "mounted " + key + "bucket":    false,
		"KAFKA_TIDEMARK_REMOTE_RECOVERY=rehearse": false,
	} {
		s, err := translate(parseInput(text))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "/etc/kafka/docker/run --override "+key) {
			t.Errorf("%q: %v", text, err)
		} else if !refused && s.properties["tidemark.remote.recovery"] == "" {
			t.Errorf("%q has no effect", text)
		}
	}
}
