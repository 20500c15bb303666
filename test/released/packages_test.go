package released

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// These tests read declarations from the source, so that they need only Go. test/dist runs the packages.

var (
	pythonExports = regexp.MustCompile(`__all__ = \[([^]]*)\]`)
	// pythonDeclaration relies on the layout that "ruff format" enforces.
	pythonDeclaration = regexp.MustCompile(
		`(?m)^class (\w+)(.*):$|^(?: *(@.+)\n)?( {4})?def ([a-z]\w*|__\w+__)\(([^)]*)\) -> (.+):$`)
	pythonParameter = regexp.MustCompile(`[\w*](?:[^,[\n]|\[[^]]*\])*`)
)

func TestPythonAPI(t *testing.T) {
	dir, api := *source+"/packaging/python/", make(names)
	for line := range strings.Lines(readFile(t, dir+"entry_points.txt")) {
		if strings.Contains(line, "=") {
			api.add("entry point", strings.TrimSpace(line))
		}
	}
	addExports(t, api, pythonExports, dir+"tidemark_kafka/__init__.py")
	modules, err := filepath.Glob(dir + "tidemark_kafka/*.py")
	if err != nil {
		t.Fatal(err)
	}
	for _, module := range modules {
		class := ""
		for _, m := range pythonDeclaration.FindAllStringSubmatch(readFile(t, module), -1) {
			decorator, isMethod, name, parameters, result := m[3], m[4] != "", m[5], m[6], m[7]
			switch {
			case m[1] != "":
				if class = m[1]; api["export "+class] {
					api.add("class", class+m[2])
				}
			case isMethod && api["export "+class]:
				addPythonFunction(api, class+"."+name+decorator, parameters, result)
			case !isMethod && api["export "+name]:
				addPythonFunction(api, name, parameters, result)
			case strings.HasPrefix(decorator, "@pytest.fixture"):
				api.add(name+decorator, "->", result)
			}
		}
	}
	checkKept(t, "python.txt", api)
}

func addPythonFunction(api names, name, parameters, result string) {
	required, keywordOnly := 0, false
	for i, parameter := range pythonParameter.FindAllString(parameters, -1) {
		switch {
		case strings.HasPrefix(parameter, "*"):
			keywordOnly = true
			continue
		case keywordOnly:
			api.add(name, "keyword", parameter)
		default:
			api.add(name, "parameter", strconv.Itoa(i), parameter)
		}
		if !strings.Contains(parameter, "=") {
			required++
		}
	}
	api.add(name, "requires", strconv.Itoa(required), "->", result)
}

var (
	identifier = regexp.MustCompile(`\w+`)
	npmExports = regexp.MustCompile(`module\.exports = \{([^}]*)\}`)
	// typeScriptDeclaration matches an exported declaration, or a member of one.
	typeScriptDeclaration = regexp.MustCompile(`(?m)^export (\w+ (\w+).*?)(?: \{\}?|;)$|^  ([\w[].*);$`)
)

func addExports(t *testing.T, api names, list *regexp.Regexp, file string) {
	for _, m := range list.FindAllStringSubmatch(readFile(t, file), -1) {
		for _, name := range identifier.FindAllString(m[1], -1) {
			api.add("export", name)
		}
	}
}

func TestNPMAPI(t *testing.T) {
	dir, api := *source+"/packaging/npm/", make(names)
	addExports(t, api, npmExports, dir+"index.js")
	owner := ""
	for _, m := range typeScriptDeclaration.FindAllStringSubmatch(readFile(t, dir+"index.d.ts"), -1) {
		if m[1] != "" {
			owner = m[2]
			api.add(m[1])
		} else {
			api.add(owner, "has", m[3])
		}
	}
	var manifest struct {
		Name, Type   string
		Bin, Exports map[string]any
	}
	if err := json.Unmarshal([]byte(readFile(t, dir+"package.json")), &manifest); err != nil {
		t.Fatal(err)
	}
	api.add("package", manifest.Name, manifest.Type)
	addFields(api, "bin", manifest.Bin)
	addFields(api, "exports", manifest.Exports)
	checkKept(t, "npm.txt", api)
}

// javaDeclaration matches a public class, constructor or method.
var javaDeclaration = regexp.MustCompile(`(?m)^ *public ([^{;]+) \{`)

func TestJavaAPI(t *testing.T) {
	files, err := filepath.Glob(*source + "/packaging/java/tidemark/junit/*.java")
	if err != nil {
		t.Fatal(err)
	}
	api := make(names)
	for _, file := range files {
		for _, m := range javaDeclaration.FindAllStringSubmatch(readFile(t, file), -1) {
			api.add(filepath.Base(file), strings.Join(strings.Fields(m[1]), " "))
		}
	}
	checkKept(t, "java.txt", api)
}
