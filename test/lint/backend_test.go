package lint

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

func TestSegmentsDifferOnlyBehindTheirBackend(t *testing.T) {
	t.Parallel()
	core := regexp.MustCompile(`^internal/storage/(segment|commitlog)/`)
	for _, s := range sources(t) {
		if !core.MatchString(s.name) || strings.HasSuffix(s.name, "_test.go") {
			continue
		}
		for _, found := range remoteConditions(s.file) {
			t.Errorf("%s: %s tells local and remote segments apart; move the behavior into their backends", s.name, found)
		}
	}
}

func TestRemoteConditionsAreRecognized(t *testing.T) {
	for code, want := range map[string]bool{
		`func (s *Segment) IsRemote() bool`:                 true,
		`type Env struct{ remote bool }`:                    true,
		`type backend interface{ cheapReads() bool }`:       true,
		`var r, _ = s.backend.(*RemoteSegment)`:             true,
		`func f() { switch s.backend.(type) {} }`:           true,
		`var _, ok = b.(localSegment)`:                      true,
		`var skip = s.remote() != nil`:                      true,
		`var skip = s.backend == other`:                     true,
		`func f() { if s.CachedInfo().Remote {} }`:          true,
		`func f() { skip := info.Remote }`:                  true,
		`func f() { t.Base, t.Remote = 1, info.Remote }`:    false,
		`var t = Trace{Remote: info.Remote}`:                false,
		`func f(d segment.Remote) { errors.Is(ErrRemote) }`: false,
	} {
		if got := remoteConditions(parseSource(t, "a.go", "package a\n"+code).file); len(got) > 0 != want {
			t.Errorf("%s: found %q", code, got)
		}
	}
}

var (
	tierPredicate = regexp.MustCompile(`^([iI]s(Remote|Local)\w*|remote|local)$`)
	backendValue  = regexp.MustCompile(`(?i)(\.(backend|remote)(\(\))?|(local|remote)(segment|backend))$`)
)

// remoteConditions returns the expressions and declarations by which code could ask where a segment is stored.
func remoteConditions(file *ast.File) (found []string) {
	// Reports for users have a field Remote, which may only be copied into another report.
	copied := map[ast.Expr]bool{}
	text := types.ExprString
	note := func(forbidden bool, e ast.Expr) {
		if forbidden {
			found = append(found, text(e))
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			note(tierPredicate.MatchString(n.Name.Name), n.Name)
		case *ast.Field:
			for _, name := range n.Names {
				note(tierPredicate.MatchString(name.Name) && text(n.Type) == "bool", name)
			}
		case *ast.TypeSpec:
			if i, ok := n.Type.(*ast.InterfaceType); ok && n.Name.Name == "backend" {
				for _, method := range i.Methods.List {
					note(text(method.Type) == "func() bool", method.Type)
				}
			}
		case *ast.TypeAssertExpr:
			note(backendValue.MatchString(text(n.X)) || n.Type != nil && backendValue.MatchString(text(n.Type)), n.X)
		case *ast.BinaryExpr:
			note((n.Op == token.EQL || n.Op == token.NEQ) && backendValue.MatchString(text(n.X)), n)
		case *ast.CompositeLit:
			return n.Type == nil || text(n.Type) != "SegmentInfo" // that report shows no remote segment as active
		case *ast.KeyValueExpr:
			copied[n.Value] = text(n.Key) == "Remote"
		case *ast.AssignStmt:
			for i, value := range n.Rhs {
				copied[n.Lhs[i]], copied[value] = true, strings.HasSuffix(text(n.Lhs[i]), ".Remote")
			}
		case *ast.SelectorExpr:
			note(n.Sel.Name == "Remote" && !copied[n] && text(n.X) != "segment" && text(n.X) != "index", n)
		}
		return true
	})
	return found
}
