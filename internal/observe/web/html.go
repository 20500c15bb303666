package web

import (
	_ "embed" // the style and the script
	"fmt"
	"html"
	"strings"
	"unicode"

	"tidemark/internal/human/printable"
)

var (
	//go:embed page.css
	style string
	//go:embed page.js
	script string
)

// Markup is HTML that is already escaped.
type Markup string

// Escape returns text that shows as it is: it is no markup, and it does not change the direction of what follows.
func Escape(text string) string { return html.EscapeString(printable.Except(text, "\t\r\n")) }

// HTML builds a page. It does not use html/template, which makes the linker keep every method of every type; that would
// add about 4 MB to the binary.
type HTML struct{ strings.Builder }

// Put works like Printf, but escapes every value that is not Markup or a number.
func (h *HTML) Put(format Markup, values ...any) {
	for i, v := range values {
		switch v := v.(type) {
		case Markup, int, int32, int64, float64:
		default:
			values[i] = Escape(fmt.Sprint(v))
		}
	}
	fmt.Fprintf(h, string(format), values...)
}

// Numbers writes right-aligned table cells.
func (h *HTML) Numbers(values ...any) {
	for _, v := range values {
		h.Put(`<td class="n">%v</td>`, v)
	}
}

// Tile writes a figure with its name, inside an element of the class "tiles".
func (h *HTML) Tile(value any, what string) { h.Put("<div><b>%v</b>%v</div>\n", value, what) }

// Begin starts a document. home is the address of its front page, and subject says what it shows.
func (h *HTML) Begin(title, home, subject string, moreStyle Markup) {
	h.Put(`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>%v · Tidemark</title>
<style>
%v%v</style>
</head>
<body>
<header><a href="%v"><b>Tidemark</b> Time</a><span>%v</span></header>
<main>
`, title, Markup(style), moreStyle, home, subject)
}

// End ends a document.
func (h *HTML) End() { h.Put("</main>\n</body>\n</html>\n") }

// table starts a table that scrolls sideways on a narrow screen. A heading that begins with > is aligned right.
func (h *HTML) table(label string, headings ...string) {
	h.Put(`<div class="scroll" tabindex="0" role="group" aria-label="%v"><table><thead><tr>`, label)
	for _, heading := range headings {
		text, right := strings.CutPrefix(heading, ">")
		h.Put(`<th%v>%v</th>`, when(right, ` class="n"`), text)
	}
	h.Put("</tr></thead><tbody>\n")
}

func (h *HTML) endTable() { h.Put("</tbody></table></div>\n") }

// note writes a paragraph of small print. Its values are escaped.
func (h *HTML) note(format Markup, values ...any) {
	h.Put(`<p class="soft">`+format+"</p>\n", values...)
}

// link returns text as a link or, without an address, as it is.
func link(address string, text any) Markup {
	var h HTML
	if address == "" {
		h.Put("%v", text)
	} else {
		h.Put(`<a href="%v">%v</a>`, address, text)
	}
	return Markup(h.String())
}

// isolated returns a name that a client chose. In a script that runs from right to left, it would otherwise draw the
// numbers and punctuation next to it into its own order.
func isolated(name string) Markup {
	text := Markup(Escape(clip(name, maxName)))
	if strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxLatin1 }) {
		return "<bdi>" + text + "</bdi>"
	}
	return text
}

func when(condition bool, m Markup) Markup {
	if condition {
		return m
	}
	return ""
}
