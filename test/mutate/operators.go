package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
)

var (
	operators = []string{"sync", "guard", "operand", "error", "boundary", "condition", "assign", "call"}

	syncCall = regexp.MustCompile(`(?i)(^|\.)(sync|flush)\w*$`)
	// Locks are the race detector's job, and log lines and metrics change no state.
	ignoredCall = regexp.MustCompile(`^panic$|\.(R?Lock|R?Unlock|Debug|Info|Warn|Error)$|[mM]etrics\.`)
	comparisons = map[token.Token]string{
		token.LSS: "Less", token.LEQ: "LessOrEqual", token.GTR: "Greater", token.GEQ: "GreaterOrEqual",
	}
)

// A finder collects the mutants of one function.
type finder struct {
	file     *sourceFile
	info     *types.Info
	function string
	mutants  []*mutant
}

// visit adds the mutants of a node. Those of an enclosing node come first, which instrument relies on.
func (f *finder) visit(node ast.Node, parents []ast.Node) bool {
	if e, ok := node.(ast.Expr); ok && f.info.Types[e].Value != nil {
		return false // a constant has to remain one
	}
	if len(parents) == 0 {
		return true
	}
	parent := parents[len(parents)-1]
	switch node := node.(type) {
	case *ast.IfStmt:
		f.ifStatement(node)
	case *ast.BinaryExpr:
		f.binary(node)
	case *ast.CallExpr:
		f.call(node, parent)
	case ast.Stmt:
		switch parent := parent.(type) {
		case *ast.BlockStmt, *ast.CaseClause:
			f.statement(node)
		case *ast.CommClause:
			if node != parent.Comm {
				f.statement(node)
			}
		}
	}
	return true
}

func (f *finder) ifStatement(s *ast.IfStmt) {
	switch {
	case f.comparesError(s.Cond, token.NEQ):
		f.force("error", s.Cond, "False")
	case f.comparesError(s.Cond, token.EQL):
		f.force("error", s.Cond, "True")
	case endsWithJump(s.Body):
		f.force("guard", s.Cond, "False")
	default:
		f.force("condition", s.Cond, "True")
	}
}

func (f *finder) binary(e *ast.BinaryExpr) {
	if name, ok := comparisons[e.Op]; ok {
		f.add("boundary", e, "inverted for equal values", "_hook."+name+"(%d, ", ")").comparison = e
	}
	neutral, ok := map[token.Token]string{token.LAND: "True", token.LOR: "False"}[e.Op]
	if !ok {
		return
	}
	for _, operand := range []ast.Expr{e.X, e.Y} {
		if chain, ok := operand.(*ast.BinaryExpr); !ok || chain.Op != e.Op {
			f.force("operand", operand, neutral)
		}
	}
}

func (f *finder) call(call *ast.CallExpr, parent ast.Node) {
	if !f.isError(call) {
		return
	}
	name := types.ExprString(call.Fun)
	switch parent.(type) {
	case *ast.DeferStmt, *ast.GoStmt, *ast.ExprStmt:
		return
	case *ast.ReturnStmt:
		if name != "fmt.Errorf" && name != "errors.New" {
			f.add("error", call, "error ignored", "_hook.Error(%d, ", ")")
		}
	}
	if syncCall.MatchString(name) {
		f.add("sync", call, "removed", "_hook.Call(%d, func() error { return ", " })")
	}
}

func (f *finder) statement(s ast.Stmt) {
	remove := func(operator string) { f.add(operator, s, "removed", "if !_hook.Active(%d) { ", " }") }
	switch s := s.(type) {
	case *ast.AssignStmt:
		if _, variable := s.Lhs[0].(*ast.Ident); !variable {
			remove("assign")
		}
	case *ast.IncDecStmt:
		if _, variable := s.X.(*ast.Ident); !variable {
			remove("assign")
		}
	case *ast.ExprStmt:
		if call, ok := s.X.(*ast.CallExpr); ok {
			if name := types.ExprString(call.Fun); syncCall.MatchString(name) {
				remove("sync")
			} else if !ignoredCall.MatchString(name) {
				remove("call")
			}
		}
	}
}

// force adds a mutant that gives a condition the value "True" or "False".
func (f *finder) force(operator string, condition ast.Expr, value string) {
	if _, plain := f.info.TypeOf(condition).(*types.Basic); plain {
		f.add(operator, condition, strings.ToLower(value), "_hook."+value+"(%d, ", ")")
	}
}

func (f *finder) add(operator string, node ast.Node, change, prefix, suffix string) *mutant {
	source := string(f.file.text[f.file.Offset(node.Pos()):f.file.Offset(node.End())])
	m := &mutant{
		identity: identity{File: f.file.path, Function: f.function, Operator: operator,
			Change: fmt.Sprintf("%.100s => %s", strings.Join(strings.Fields(source), " "), change)},
		Line: f.file.Line(node.Pos()), file: f.file, node: node, prefix: prefix, suffix: suffix,
	}
	for _, earlier := range f.mutants {
		if earlier.identity == m.identity {
			m.Occurrence++
		}
	}
	f.mutants = append(f.mutants, m)
	return m
}

func (f *finder) isError(e ast.Expr) bool {
	return f.info.TypeOf(e) == types.Universe.Lookup("error").Type()
}

// comparesError reports whether e compares an error with nil.
func (f *finder) comparesError(e ast.Expr, op token.Token) bool {
	b, ok := e.(*ast.BinaryExpr)
	return ok && b.Op == op && f.isError(b.X) && f.info.Types[b.Y].IsNil()
}

func endsWithJump(block *ast.BlockStmt) bool {
	if len(block.List) == 0 {
		return false
	}
	switch block.List[len(block.List)-1].(type) {
	case *ast.ReturnStmt, *ast.BranchStmt:
		return true
	}
	return false
}
