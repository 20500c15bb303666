package lint

import (
	"fmt"
	"go/ast"
	"path"
	"strings"
	"testing"
)

// centralTypes may gain no lock and no atomic. Every path through them would have to take it into account, and the race
// detector cannot see a check-then-act on atomics.
var centralTypes = []struct {
	typeName
	maxLocks, maxAtomics int
}{
	{typeName{"internal/storage/segment", "Segment"}, 4, 10},
	{typeName{"internal/storage/commitlog", "Log"}, 6, 16},
	{typeName{"internal/storage/logdir", "Manager"}, 7, 8},
	{typeName{"internal/cluster/replica", "Partition"}, 5, 17},
	{typeName{"internal/cluster/tiered/tiering", "Manager"}, 7, 10},
}

func TestCentralTypesGainNoLockOrAtomic(t *testing.T) {
	t.Parallel()
	declared := declarationsOf(sources(t))
	table := "| type | fields | locks | atomics | methods |\n|---|--:|--:|--:|--:|\n"
	for _, c := range centralTypes {
		name, size := path.Base(c.dir)+"."+c.name, declared.measure(c.typeName)
		table += fmt.Sprintf("| %s | %d | %d | %d | %d |\n", name, size.fields, size.locks, size.atomics, size.methods)
		if size.fields == 0 {
			t.Errorf("%s is not a struct in %s", c.name, c.dir)
		}
		if size.locks > c.maxLocks || size.atomics > c.maxAtomics {
			t.Errorf("%s has %d locks and %d atomics, but the limits are %d and %d; add the new state to an immutable "+
				"value, or to the job that needs it", name, size.locks, size.atomics, c.maxLocks, c.maxAtomics)
		}
	}
	t.Log("\n" + table)
}

func TestNestingHidesNoState(t *testing.T) {
	declared := declarationsOf([]source{
		parseSource(t, "a/a.go", `package a
			import ("sync/atomic"; "b"; "locks")
			type Top struct {
				Base
				options Options
				owner   b.Owner
				shared  *b.Owner
				group   struct{ x, y atomic.Pointer[int] }
			}
			type Base struct{ mu locks.RWMutex; n int }
			type Options struct{ x, y int }
			func (*Top) one() {}
			func (Base) two() {}`),
		parseSource(t, "b/b.go", `package b
			import "sync"
			type Owner struct{ mu sync.Mutex; n int }
			func (*Owner) Three() {}`),
	})
	want := typeSize{fields: 8, locks: 2, atomics: 2, methods: 2}
	if got := declared.measure(typeName{"a", "Top"}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// typeName identifies a type by its package's directory, or by the import path if that is outside the module.
type typeName struct{ dir, name string }

type typeSize struct{ fields, locks, atomics, methods int }

type declaration struct {
	in      source
	expr    ast.Expr
	methods int
}

type declarations map[typeName]declaration

func declarationsOf(all []source) declarations {
	out := declarations{}
	for _, s := range all {
		if strings.HasSuffix(s.name, "_test.go") {
			continue
		}
		ast.Inspect(s.file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				name := s.resolve(n.Name)
				out[name] = declaration{s, n.Type, out[name].methods}
			case *ast.FuncDecl:
				if n.Recv != nil {
					name := s.resolve(withoutStar(n.Recv.List[0].Type))
					d := out[name]
					d.methods++
					out[name] = d
				}
				return false
			}
			return true
		})
	}
	return out
}

func withoutStar(e ast.Expr) ast.Expr {
	if pointer, ok := e.(*ast.StarExpr); ok {
		return pointer.X
	}
	return e
}

// resolve returns the zero value unless e is a named type.
func (s source) resolve(e ast.Expr) typeName {
	switch e := e.(type) {
	case *ast.Ident:
		return typeName{path.Dir(s.name), e.Name}
	case *ast.IndexExpr:
		return s.resolve(e.X)
	case *ast.IndexListExpr:
		return s.resolve(e.X)
	case *ast.SelectorExpr:
		for _, i := range s.file.Imports {
			dir := strings.Trim(i.Path.Value, `"`)
			if qualifier := e.X.(*ast.Ident).Name; path.Base(dir) == qualifier || i.Name.String() == qualifier {
				if own, ours := below(dir); ours {
					dir = own
				}
				return typeName{dir, e.Sel.Name}
			}
		}
	}
	return typeName{}
}

// measure counts the fields of nested structs in place of those structs, and includes the methods of embedded ones. A
// pointer is one field, and so is an exported struct without locks and atomics, such as a set of options.
func (all declarations) measure(name typeName) typeSize {
	d := all[name]
	size := all.measureStruct(d.in, d.expr)
	size.methods += d.methods
	return size
}

func (all declarations) measureStruct(in source, e ast.Expr) (size typeSize) {
	s, ok := e.(*ast.StructType)
	if !ok {
		return size
	}
	for _, f := range s.Fields.List {
		one, n := all.measureField(in, f.Type), max(len(f.Names), 1)
		size.fields += n * max(one.fields, 1)
		size.locks += n * one.locks
		size.atomics += n * one.atomics
		if len(f.Names) == 0 {
			size.methods += one.methods
		}
	}
	return size
}

func (all declarations) measureField(in source, e ast.Expr) typeSize {
	name := in.resolve(e)
	switch {
	case name == typeName{}:
		return all.measureStruct(in, e)
	case name.dir == "sync/atomic":
		return typeSize{atomics: 1}
	case strings.HasSuffix(name.name, "Mutex"):
		return typeSize{locks: 1}
	}
	size := all.measure(name)
	if ast.IsExported(name.name) && size.locks+size.atomics == 0 {
		size.fields = 1
	}
	return size
}
