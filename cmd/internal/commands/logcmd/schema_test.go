package logcmd

import (
	"encoding/json"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"tidemark/test/golden"
	"tidemark/test/harness/manual"
)

var (
	inTicks   = regexp.MustCompile("`[^`]*`")
	fieldName = regexp.MustCompile(`[A-Za-z][A-Za-z0-9]*`)
)

// documentedFields returns the names in the table "Fields of inspection and repair commands" in
// doc/reference/commands.md, by command.
func documentedFields(t *testing.T) map[string]map[string]bool {
	t.Helper()
	table := manual.Under(t, "doc/reference/commands.md", "### Fields of inspection and repair commands")
	fields, command := make(map[string]map[string]bool), ""
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		if len(cells) < 5 || strings.HasPrefix(line, "|---") || strings.HasPrefix(line, "| Command") {
			continue
		}
		if name := strings.Trim(cells[1], " `"); name != "" {
			command, fields[name] = name, map[string]bool{"type": true}
		}
		for _, part := range inTicks.FindAllString(cells[3], -1) {
			for _, name := range fieldName.FindAllString(part, -1) {
				fields[command][name] = true
			}
		}
	}
	return fields
}

// namedByData lists the objects with keys that depend on the data.
var namedByData = []string{"codecs", "magics", "findings"}

// namesIn adds the names of all fields in a value.
func namesIn(v any, names map[string]bool) {
	switch v := v.(type) {
	case []any:
		for _, one := range v {
			namesIn(one, names)
		}
	case map[string]any:
		for name, one := range v {
			names[name] = true
			if !slices.Contains(namedByData, name) {
				namesIn(one, names)
			}
		}
	}
}

// rarelySeen lists documented fields that the directories in this test do not produce.
var rarelySeen = []string{"unknownBecause", "error", "mark", "damage", "kept", "max", "severity", "count", "base64",
	"tiered", "decodedKey", "decodedValue", "record", "fields", "zooKeeperMode",
	"remote", "remoteSegmentCount", "remoteSizeBytes", "store", "requests", "bytes", "listingRequests", "listingBytes",
	"summary", "blocks", "blocksScanned", "blockPosition", "deleted", "advice", "cause", "problem", "fix", "configs",
	"minor", "marker", "lagMs", "dataOffset", "found", "truncated"}

// TestLogSchema checks that the commands write exactly the documented fields.
func TestLogSchema(t *testing.T) {
	documented, written := documentedFields(t), map[string]map[string]bool{"any": {}}
	for _, name := range []string{
		"06-transactions", "10-crash-flip-middle-segment", "11-legacy-v1", "12-shapes", "13-data",
	} {
		c := golden.Load(t, name)
		tree := golden.Dir0
		for _, other := range []golden.Tree{golden.Before, golden.Data} {
			if c.Has(other) {
				tree = other
			}
		}
		dir := c.TreePath(t, tree)
		for _, command := range []string{
			"ls", "ls --sort size", "find --time 0 --explain", "find --offset 3 --explain", "find --time max",
			"cat --control --isolation read_uncommitted",
			"find --time latest", "find --time 0 --nearest", "histogram",
			"verify", "repair", "stats", "txns", "groups", "cache", "export -o " + t.TempDir(),
			"export --format parquet -o " + t.TempDir(), "top --isolation read_uncommitted", "diff DIR", "summarize", "index",
			"top --group-by key", "histogram --lateness", "groups --from 0",
		} {
			words := strings.Fields(command)
			if i := slices.Index(words, "DIR"); i >= 0 {
				words[i] = dir
			}
			out, errs, _ := call(t, slices.Concat([]string{"log"}, words, []string{"--json", dir})...)
			names := written[words[0]]
			if names == nil {
				names = make(map[string]bool)
				written[words[0]] = names
			}
			for line := range strings.Lines(out) {
				var v any
				if err := json.Unmarshal([]byte(line), &v); err != nil {
					t.Fatalf("%s of %s: %v\n%s%s", command, name, err, line, errs)
				}
				if object, _ := v.(map[string]any); object["type"] == "omitted" {
					namesIn(v, written["any"])
					continue
				} else if object["omitted"] != nil {
					namesIn(map[string]any{"type": nil, "omitted": object["omitted"]}, written["any"])
					delete(object, "omitted")
				}
				namesIn(v, names)
			}
		}
	}
	if runtime.GOOS != "linux" { // only Linux shows which pages are cached
		delete(documented["cache"], "strip")
	}
	for command, names := range written {
		for name := range names {
			if name != "base64" && !documented[command][name] && (command != "repair" || !documented["verify"][name]) {
				t.Errorf("%s writes %q, which is not documented", command, name)
			}
		}
		for name := range documented[command] {
			if !names[name] && !slices.Contains(rarelySeen, name) {
				t.Errorf("%s does not write %q, as documented", command, name)
			}
		}
	}
}
