package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
)

var productPackages = []string{".", "./cmd/...", "./internal/...", "./vfs"}

// A sync is a call of a function that matches syncFunction, and that has either no result or only an error. A function
// that merely contains a sync, such as vfs.WriteFileAtomic, gets one mutant for all its callers.
var syncFunction = regexp.MustCompile(`^(` +
	`(os|syscall|golang.org/x/sys/unix)\.(Sync|Syncfs|Fsync|Fdatasync)|` +
	`tidemark/vfs\.(fsync|durableSync)|` +
	`tidemark/(vfs|internal/offline/.*|test/mutate/testdata/.*)\.[sS]ync([A-Z]\w*)?|` +
	`tidemark/internal/(storage/.*|cluster/metadata/metalog)\.([sS]ync|[fF]lush)([A-Z]\w*)?` +
	`)$`)

// testDirs returns the package itself, and then the higher packages whose crash tests cover it.
func testDirs(dir string) []string {
	const commitlog, cleaner, logdir = storage + "commitlog", storage + "jobs/cleaner", storage + "logdir"
	switch {
	case dir == commitlog:
		return []string{dir, cleaner, logdir}
	case dir == storage+"format/checkpoint", dir == storage+"integrity/verification":
		return []string{dir, commitlog, logdir}
	case dir == logdir, dir == storage+"tier/bucket":
	case strings.HasPrefix(dir, storage):
		return []string{dir, commitlog, cleaner}
	}
	return []string{dir}
}

// A scenario is a test of whole nodes.
type scenario struct{ dir, test string }

// scenarios has the only test for the syncs of each package whose own tests run without a disk.
var scenarios = map[string]scenario{
	"internal/coordinators/txnrecovery":  {"test/sim", "TestTransactionsContinueAfterPowerLoss"},
	"internal/cluster/tiered/remotemeta": {"test/sim/standalone", "TestRemoteLogMetadataIsDurableBeforeItTakesEffect"},
}

// mutateSyncs adds a mutant for each sync to files. The mutant omits the call.
func mutateSyncs(p plan, files mutatedFiles) (mutants []*mutant, err error) {
	packages, imports, err := listPackages(p.packages)
	if err != nil {
		return nil, err
	}
	for _, pkg := range packages {
		sources, info, err := pkg.parse(imports)
		if err != nil {
			return nil, err
		}
		for _, file := range sources {
			f := syncFinder{info: info, insertions: map[token.Pos]string{}}
			for _, declaration := range file.syntax.Decls {
				f.search(file.path, declaration)
			}
			for _, name := range f.names {
				m := &mutant{name: name, testDirs: p.testDirs(pkg.path())}
				if s, found := scenarios[pkg.path()]; found {
					m.testDirs = []string{s.dir}
					m.test = s.test
				}
				mutants = append(mutants, m)
			}
			if len(f.names) > 0 {
				files[file.path] = importHook(file.insert(f.insertions))
			}
		}
	}
	return mutants, nil
}

// A syncFinder collects the syncs of one file.
type syncFinder struct {
	info       *types.Info
	names      []string
	insertions map[token.Pos]string
}

// search names each sync of a declaration by its file, its function and the function that it calls. Further calls of
// the same function get a number, as in "SyncDir#2".
func (f *syncFinder) search(path string, declaration ast.Decl) {
	function := "var"
	if d, ok := declaration.(*ast.FuncDecl); ok {
		function = d.Name.Name
		if d.Recv != nil {
			function = strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*") + "." + function
		}
	}
	calls := map[string]int{}
	for node := range ast.Preorder(declaration) {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			continue
		}
		callee := f.callee(call)
		if callee == nil || !syncFunction.MatchString(callee.Pkg().Path()+"."+callee.Name()) {
			continue
		}
		name := fmt.Sprintf("%s %s %s", path, function, callee.Name())
		calls[callee.Name()]++
		if n := calls[callee.Name()]; n > 1 {
			name += fmt.Sprintf("#%d", n)
		}
		switch result := f.info.Types[call]; {
		case result.IsVoid():
			f.insertions[call.Pos()] += fmt.Sprintf("_hook.Do(%q, func() { ", name)
		case result.Type == types.Universe.Lookup("error").Type():
			f.insertions[call.Pos()] += fmt.Sprintf("_hook.Call(%q, func() error { return ", name)
		default:
			continue
		}
		f.insertions[call.End()] = " })" + f.insertions[call.End()]
		f.names = append(f.names, name)
	}
}

// callee returns the function, method or variable that a call names, or nil.
func (f *syncFinder) callee(call *ast.CallExpr) types.Object {
	id, _ := call.Fun.(*ast.Ident)
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		id = selector.Sel
	}
	if object := f.info.Uses[id]; object != nil && object.Pkg() != nil {
		return object
	}
	return nil
}
