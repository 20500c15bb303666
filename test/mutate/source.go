package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// goPackage is a package as "go list" describes it.
type goPackage struct {
	ImportPath, Export string
	GoFiles            []string
	DepOnly            bool
	Module             struct{ Path string }
}

// path returns the directory of the package, relative to the module.
func (p goPackage) path() string {
	return filepath.Clean("." + strings.TrimPrefix(p.ImportPath, p.Module.Path))
}

type sourceFile struct {
	*token.File
	path   string // relative to the module
	text   []byte
	syntax *ast.File
}

func output(name string, args ...string) ([]byte, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", cmd, err)
	}
	return out, nil
}

// listPackages returns the packages that match the patterns, and an importer for their dependencies.
func listPackages(patterns []string) ([]goPackage, types.Importer, error) {
	args := []string{"list", "-deps", "-export", "-json=ImportPath,Export,GoFiles,DepOnly,Module"}
	out, err := output("go", append(args, patterns...)...)
	if err != nil {
		return nil, nil, err
	}
	var packages []goPackage
	exports := make(map[string]string)
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, nil, err
		}
		exports[p.ImportPath] = p.Export
		if !p.DepOnly {
			packages = append(packages, p)
		}
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	return packages, importer.ForCompiler(token.NewFileSet(), "gc", open), nil
}

// parse returns the files of a package, and their types.
func (p goPackage) parse(imports types.Importer) ([]*sourceFile, *types.Info, error) {
	positions := token.NewFileSet()
	var files []*sourceFile
	var trees []*ast.File
	for _, name := range p.GoFiles {
		name = filepath.Join(p.path(), name)
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, nil, err
		}
		tree, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, nil, err
		}
		files, trees = append(files, &sourceFile{positions.File(tree.Pos()), name, text, tree}), append(trees, tree)
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	_, err := (&types.Config{Importer: imports}).Check(p.ImportPath, positions, trees, info)
	return files, info, err
}

// insert returns the text of the file with a string inserted at each position.
func (f *sourceFile) insert(insertions map[token.Pos]string) string {
	var text strings.Builder
	for i, b := range f.text {
		text.WriteString(insertions[f.Pos(i)])
		text.WriteByte(b)
	}
	return text.String()
}

// mutatedFiles holds the new text of each file that has a mutant, by its path. Line numbers do not change.
type mutatedFiles map[string]string

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

func importHook(text string) string {
	return packageClause.ReplaceAllString(text, `$0; import _hook "tidemark/test/mutate/hook"`)
}

// copyTree copies the files that git does not ignore, with their mutants. Tests run in the copy, since a mutant may
// write to test data.
func copyTree(to string, mutated mutatedFiles) error {
	names, err := output("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return err
	}
	for name := range strings.SplitSeq(string(names), "\x00") {
		info, err := os.Stat(name)
		if err != nil || info.IsDir() {
			continue // git also lists deleted files
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if text, found := mutated[name]; found {
			data = []byte(text)
		}
		if err := os.MkdirAll(filepath.Join(to, filepath.Dir(name)), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, name), data, info.Mode()); err != nil {
			return err
		}
	}
	return nil
}
