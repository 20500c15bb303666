package web

import (
	"bytes"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"sync"
	"text/template/parse"

	"tidemark/internal/human"
	"tidemark/internal/human/printable"
)

var (
	//go:embed templates
	templateFiles embed.FS
	// The style and the script are inserted into a page as values. As part of a template they would lose their comments,
	// and the script would no longer match its hash in the Content-Security-Policy.
	//
	//go:embed static/page.css
	style string
	//go:embed static/page.js
	script string
)

var functions = template.FuncMap{
	"size":      size,
	"number":    numFmt.Number,
	"count":     numFmt.Count,
	"span":      numFmt.Span,
	"instant":   human.TimeArgument,
	"style":     func() template.CSS { return template.CSS(style) },
	"script":    func() template.JS { return template.JS(script) },
	"printable": printableValue,
}

// Document is the layout common to all pages.
type Document struct {
	Title   string
	Home    string       // the URL of the overview page
	Subject string       // says what the page shows
	Style   template.CSS // appended to the common style sheet
	Main    any          // data for the template "main"

	Navigation []tab     // empty in a static report
	Zone       *zoneForm // nil in a static report
}

// Templates renders the structs of a page as HTML. Every printed value is escaped, so that it can neither inject markup
// nor change the direction of the text that follows.
type Templates struct {
	parsed func() (*template.Template, error)
}

// NewTemplates returns this package's templates, extended by templates/*.html from the given file systems. The extra
// templates may use the built-in ones and redefine "main". Parsing is lazy, because most commands render no page.
func NewTemplates(more ...fs.FS) *Templates {
	return &Templates{sync.OnceValues(func() (*template.Template, error) {
		set := template.New("").Funcs(functions)
		for _, files := range append([]fs.FS{templateFiles}, more...) {
			if _, err := set.ParseFS(files, "templates/*.html"); err != nil {
				return nil, err
			}
		}
		for _, t := range set.Templates() {
			if t.Tree != nil {
				makePrintable(t.Tree.Root)
			}
		}
		return set, nil
	})}
}

// Render renders into a buffer, so that an error never results in a partial page.
func (t *Templates) Render(d Document) ([]byte, error) { return t.execute("document.html", d) }

func (t *Templates) execute(name string, data any) ([]byte, error) {
	set, err := t.parsed()
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	if err := set.ExecuteTemplate(&out, name, data); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// makePrintable appends "| printable" to every output action, so that no template can forget it. html/template adds its
// escapers in the same way, but they let control characters through. Filtering the rendered page would not work,
// because by then the escapers have replaced NUL and percent-encoded link anchors.
func makePrintable(list *parse.ListNode) {
	if list == nil {
		return
	}
	for _, node := range list.Nodes {
		var branch parse.BranchNode
		switch node := node.(type) {
		case *parse.IfNode:
			branch = node.BranchNode
		case *parse.RangeNode:
			branch = node.BranchNode
		case *parse.WithNode:
			branch = node.BranchNode
		case *parse.ActionNode:
			if len(node.Pipe.Decl) == 0 {
				node.Pipe.Cmds = append(node.Pipe.Cmds, &parse.CommandNode{NodeType: parse.NodeCommand, Pos: node.Pos,
					Args: []parse.Node{parse.NewIdentifier("printable").SetPos(node.Pos)}})
			}
		}
		makePrintable(branch.List)
		makePrintable(branch.ElseList)
	}
}

func printableValue(value any) any {
	switch value.(type) {
	case template.CSS, template.JS:
		return value
	}
	return printable.Except(fmt.Sprint(value), "\t\r\n")
}
