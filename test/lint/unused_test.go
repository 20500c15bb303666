package lint

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// keptUnused lists exported names that stay although only tests use them, each with its reason.
var keptUnused = map[string]string{
	"cleaner.DefaultConfig":              "the comparison with Kafka runs a cleaner without a broker",
	"lifecycle.Manager.PauseAssignments": "a test of the broker changes the leader before a replica can be assigned",
	"server.Server.Wakeups":              "the broker's tests count what an idle connection costs",
}

// The linter's "unused" check assumes that other modules use exported names, but none can import an internal package.
// Constants are exempt, because tables of Kafka's codes are easier to check when they are complete.
func TestExportedNamesAreUsed(t *testing.T) {
	t.Parallel()
	p := loadProgram(t)
	unused := make(map[string]bool)
	for name, object := range p.exported() {
		if p.used[object] || p.servesInterface(object) {
			continue
		}
		unused[name] = true
		if keptUnused[name] == "" {
			t.Errorf("%s has no user outside tests: delete it, or move it to export_test.go", name)
		}
	}
	for name := range keptUnused {
		if !unused[name] {
			t.Errorf("%s is used or gone: remove it from keptUnused", name)
		}
	}
}

// program is the type-checked product, without its tests.
type program struct {
	set        *token.FileSet
	libraries  types.Importer
	packages   map[string]*types.Package
	syntax     map[string]syntax // by import path
	used       map[types.Object]bool
	interfaces map[string][]*types.Interface      // by the names of their methods
	owners     map[*types.Func][]*types.MethodSet // the types that declare or embed a method
}

// syntax is the source of a package, and what its names and expressions stand for.
type syntax struct {
	files []*ast.File
	info  *types.Info
}

var loaded struct {
	sync.Mutex
	program *program
}

// loadProgram checks the program once. The tests share the result and must not change it.
func loadProgram(t *testing.T) *program {
	t.Helper()
	loaded.Lock()
	defer loaded.Unlock()
	if loaded.program == nil {
		loaded.program = checkProgram(t)
	}
	return loaded.program
}

func checkProgram(t *testing.T) *program {
	t.Helper()
	p := &program{set: token.NewFileSet(), packages: map[string]*types.Package{}, used: map[types.Object]bool{},
		interfaces: map[string][]*types.Interface{}, owners: map[*types.Func][]*types.MethodSet{},
		syntax: map[string]syntax{}}
	exports := make(map[string]string)
	p.libraries = importer.ForCompiler(p.set, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	// The go command lists each package after its imports.
	for _, l := range list(t, "-deps", "-export", ".", "./tidemarktest", "./cmd/...", "./internal/...") {
		if _, ours := below(l.ImportPath); ours {
			p.check(t, l)
		} else {
			exports[l.ImportPath] = l.Export
		}
	}
	return p
}

func (p *program) Import(path string) (*types.Package, error) {
	if own := p.packages[path]; own != nil {
		return own, nil
	}
	library, err := p.libraries.Import(path)
	if err != nil {
		return nil, err
	}
	for _, name := range library.Scope().Names() {
		p.noteInterface(library.Scope().Lookup(name).Type())
	}
	return library, nil
}

func (p *program) check(t *testing.T, l listed) {
	t.Helper()
	var parsed []*ast.File
	for _, name := range l.GoFiles {
		file, err := parser.ParseFile(p.set, filepath.Join(l.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		parsed = append(parsed, file)
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{},
		Types: map[ast.Expr]types.TypeAndValue{}}
	checked, err := (&types.Config{Importer: p}).Check(l.ImportPath, p.set, parsed, info)
	if err != nil {
		t.Fatal(err)
	}
	p.packages[l.ImportPath], p.syntax[l.ImportPath] = checked, syntax{parsed, info}
	for _, object := range info.Defs {
		if method, ok := object.(*types.Func); ok && method.Signature().Recv() != nil {
			p.noteInterface(method.Signature().Recv().Type())
		}
		if name, ok := object.(*types.TypeName); ok {
			p.noteOwner(name.Type())
		}
	}
	for _, file := range parsed {
		p.noteUses(file, info)
	}
}

// noteUses leaves receivers out, because a type's own methods do not make it useful.
func (p *program) noteUses(file *ast.File, info *types.Info) {
	var receiver *ast.FieldList
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			receiver = n.Recv
		case *ast.FieldList:
			return n != receiver
		case *ast.Ident:
			object := info.Uses[n]
			if f, ok := object.(*types.Func); ok {
				object = f.Origin()
			}
			p.used[object] = true
		}
		return true
	})
}

func (p *program) noteInterface(t types.Type) {
	if i, ok := t.Underlying().(*types.Interface); ok {
		for method := range i.Methods() {
			p.interfaces[method.Name()] = append(p.interfaces[method.Name()], i)
		}
	}
}

// servesInterface reports whether a call through an interface may reach the object.
func (p *program) servesInterface(object types.Object) bool {
	method, ok := object.(*types.Func)
	if !ok || method.Signature().Recv() == nil {
		return false
	}
	for _, i := range p.interfaces[method.Name()] {
		for _, owner := range p.owners[method] {
			if hasMethods(owner, i) {
				return true
			}
		}
	}
	return calledByLibrary[method.Name()]
}

// hasMethods compares only names and numbers of parameters, because types.Implements cannot match generic interfaces.
func hasMethods(set *types.MethodSet, i *types.Interface) bool {
	for wanted := range i.Methods() {
		got := set.Lookup(wanted.Pkg(), wanted.Name())
		if got == nil || got.Type().(*types.Signature).Params().Len() != wanted.Signature().Params().Len() {
			return false
		}
	}
	return true
}

func (p *program) noteOwner(t types.Type) {
	set := types.NewMethodSet(types.NewPointer(t))
	for selection := range set.Methods() {
		method := selection.Obj().(*types.Func).Origin()
		p.owners[method] = append(p.owners[method], set)
	}
}

// calledByLibrary lists methods that the standard library finds through interfaces that the product does not import.
var calledByLibrary = map[string]bool{"Error": true, "Unwrap": true, "Is": true, "MarshalText": true,
	"UnmarshalText": true}

// exported returns the exported functions, types, variables and methods of the internal packages.
func (p *program) exported() map[string]types.Object {
	out := make(map[string]types.Object)
	for path, pkg := range p.packages {
		if !strings.Contains(path, "/internal/") || strings.HasSuffix(path, "test") { // a package for tests
			continue
		}
		for _, name := range pkg.Scope().Names() {
			object := pkg.Scope().Lookup(name)
			if _, constant := object.(*types.Const); object.Exported() && !constant {
				out[pkg.Name()+"."+name] = object
			}
			if named, ok := object.Type().(*types.Named); ok && named.Obj() == object {
				for method := range named.Methods() {
					if method.Exported() {
						out[pkg.Name()+"."+name+"."+method.Name()] = method
					}
				}
			}
		}
	}
	return out
}
