// Package web is the page "Time": what needs attention, and each topic and partition along time. [Site] serves it on
// the admin port, and [File] writes it for "tidemark log report".
//
// The server draws everything as HTML, and the address holds the whole state of a view. The script adds only dragging,
// arrow keys and the live tail. Nothing is prepared before the first visit.
//
// A Site does not decide who may see it: put it inside a [Guard].
package web
