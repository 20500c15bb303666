package released

import (
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
)

var publicPackages = []string{".", "./record", "./tidemarktest", "./vfs", "./vfs/faultfs"}

func TestGoAPI(t *testing.T) {
	t.Parallel()
	args := append([]string{"list", "-C", *source, "-export", "-f", "{{.ImportPath}} {{.Export}}"}, publicPackages...)
	exports := make(map[string]string)
	for line := range strings.Lines(mustRun(t, "go", args...)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	api := make(names)
	for path := range exports {
		pkg, err := compiled.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range pkg.Scope().Names() {
			if token.IsExported(name) {
				addObject(api, pkg.Name()+"."+name, pkg.Scope().Lookup(name))
			}
		}
	}
	checkKept(t, "api.txt", api)
}

func addObject(api names, name string, object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		api.add(name, "const", typeText(object.Type()), "=", object.Val().ExactString())
	case *types.Var:
		api.add(name, "var", typeText(object.Type()))
	case *types.Func:
		api.add(name, typeText(object.Type()))
	case *types.TypeName:
		addType(api, name, object.Type())
	}
}

func addType(api names, name string, typ types.Type) {
	switch underlying := typ.Underlying().(type) {
	case *types.Struct:
		api.add(name, "struct")
		for field := range underlying.Fields() {
			if field.Exported() {
				api.add(name+"."+field.Name(), "field", typeText(field.Type()))
			}
		}
	case *types.Interface:
		// The number counts because a new method breaks every implementation outside this module.
		api.add(name, "interface, methods:", strconv.Itoa(underlying.NumMethods()))
	default:
		api.add(name, "type", typeText(underlying))
	}
	for kind, receiver := range map[string]types.Type{"value method": typ, "pointer method": types.NewPointer(typ)} {
		for method := range types.NewMethodSet(receiver).Methods() {
			if method.Obj().Exported() {
				api.add(name+"."+method.Obj().Name(), kind, typeText(method.Type()))
			}
		}
	}
}

func typeText(typ types.Type) string {
	return types.TypeString(withoutParameterNames(typ), (*types.Package).Name)
}

// withoutParameterNames strips the names from a function type, because callers do not depend on them.
func withoutParameterNames(typ types.Type) types.Type {
	signature, ok := typ.(*types.Signature)
	if !ok {
		return typ
	}
	strip := func(tuple *types.Tuple) *types.Tuple {
		var unnamed []*types.Var
		for v := range tuple.Variables() {
			unnamed = append(unnamed, types.NewParam(token.NoPos, nil, "", withoutParameterNames(v.Type())))
		}
		return types.NewTuple(unnamed...)
	}
	params, results := strip(signature.Params()), strip(signature.Results())
	return types.NewSignatureType(nil, nil, nil, params, results, signature.Variadic())
}
