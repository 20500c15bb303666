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

// findMutants returns all mutants of a package.
func findMutants(p goPackage, imports types.Importer) ([]*mutant, error) {
	positions := token.NewFileSet()
	var files []*sourceFile
	var trees []*ast.File
	for _, name := range p.GoFiles {
		name = filepath.Join(p.path(), name)
		text, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		tree, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files, trees = append(files, &sourceFile{positions.File(tree.Pos()), name, text, tree}), append(trees, tree)
	}
	info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue)}
	if _, err := (&types.Config{Importer: imports}).Check(p.ImportPath, positions, trees, info); err != nil {
		return nil, err
	}
	var mutants []*mutant
	for _, file := range files {
		for _, declaration := range file.syntax.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok {
				f := finder{file: file, info: info, function: function.Name.Name}
				if function.Recv != nil {
					f.function = types.ExprString(function.Recv.List[0].Type) + "." + f.function
				}
				ast.PreorderStack(function, nil, f.visit)
				mutants = append(mutants, f.mutants...)
			}
		}
	}
	return mutants, nil
}

// instrument returns the text of a file with a call of the package hook for each mutant. Line numbers do not change.
func instrument(file *sourceFile, module string, mutants []*mutant) []byte {
	prefixes := make(map[token.Pos]string)
	suffixes := map[token.Pos]string{file.syntax.Name.End(): fmt.Sprintf("; import _hook %q", module+"/test/mutate/hook")}
	text := bytes.Clone(file.text)
	for _, m := range mutants {
		prefixes[m.node.Pos()] += fmt.Sprintf(m.prefix, m.id)
		suffixes[m.node.End()] = m.suffix + suffixes[m.node.End()]
		if c := m.comparison; c != nil {
			copy(text[file.Offset(c.OpPos):], ", "[:len(c.Op.String())])
		}
	}
	var out []byte
	for i, b := range text {
		out = append(append(out, suffixes[file.Pos(i)]+prefixes[file.Pos(i)]...), b)
	}
	return out
}

// writeOverlay numbers the mutants, writes their instrumented files to dir, and returns a file for "go test -overlay".
func writeOverlay(dir, module string, mutants []*mutant) (string, error) {
	byFile := make(map[*sourceFile][]*mutant)
	for id, m := range mutants {
		m.id = id
		byFile[m.file] = append(byFile[m.file], m)
	}
	replace := make(map[string]string)
	for file, mutants := range byFile {
		replace[file.path] = filepath.Join(dir, strings.ReplaceAll(file.path, "/", "_"))
		if err := os.WriteFile(replace[file.path], instrument(file, module, mutants), 0o600); err != nil {
			return "", err
		}
	}
	name := filepath.Join(dir, "overlay.json")
	return name, writeJSON(name, map[string]any{"Replace": replace})
}

// copyTree copies the files that git does not ignore. Tests run in the copy, since a mutant may write to test data.
func copyTree(to string) error {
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
		if err := os.MkdirAll(filepath.Join(to, filepath.Dir(name)), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(to, name), data, info.Mode()); err != nil {
			return err
		}
	}
	return nil
}
