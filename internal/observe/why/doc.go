// Package why names the cause of a consumer that stands still, a disk that fills up, or a slow look-up.
//
// It works in two steps. [Running] or [Directory] gathers facts (gather*.go). Rules without clock or I/O then turn the
// facts into findings (rules_*.go). causes.go lists the rules, and says which cause explains which other one.
//
// A rule stays silent if the facts that it needs are unknown. doc/reference/why.md lists the conditions.
package why
