// Command rename changes the path of the module in the current directory, in go.mod and in every import.
// "make rename MODULE=…" runs it.
package main

import (
	"errors"
	"fmt"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "rename:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 1 || args[0] == "" {
		return errors.New("give the new module path, as in: make rename MODULE=example.org/team/tidemark")
	}
	to := args[0]
	from, err := runGo("list", "-m")
	if err != nil {
		return err
	}
	// Nothing is written until every file has been parsed and the go command has accepted the path.
	changed, err := rewriteTree(from, to)
	if err != nil {
		return err
	}
	if _, err := runGo("mod", "edit", "-module="+to); err != nil {
		return err
	}
	for name, source := range changed {
		if err := os.WriteFile(name, source, 0o644); err != nil {
			return err
		}
	}
	fmt.Printf("Renamed %s to %s in go.mod and %d files.\n", from, to, len(changed))
	fmt.Println("Update the instructions for Go users in doc/guides/go.md, then commit and tag.")
	return nil
}

func runGo(args ...string) (string, error) {
	cmd := exec.Command("go", args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "GOWORK=off"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s: %w; nothing was changed", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}

// rewriteTree returns the new contents of the Go files that import the module.
func rewriteTree(from, to string) (map[string][]byte, error) {
	changed := map[string][]byte{}
	return changed, filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && name != "." && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() || filepath.Ext(name) != ".go" {
			return nil
		}
		source, err := rewriteFile(name, from, to)
		if source != nil {
			changed[name] = source
		}
		return err
	})
}

// rewriteFile returns nil if the file does not import the module.
func rewriteFile(name, from, to string) ([]byte, error) {
	source, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	found := false
	for _, spec := range slices.Backward(file.Imports) { // an edit moves the text after it
		path := strings.Trim(spec.Path.Value, "\"`")
		if path == from || strings.HasPrefix(path, from+"/") {
			start, end := set.Position(spec.Path.Pos()).Offset, set.Position(spec.Path.End()).Offset
			source, found = slices.Replace(source, start, end, []byte(strconv.Quote(to+path[len(from):]))...), true
		}
	}
	if !found {
		return nil, nil
	}
	return format.Source(source)
}
