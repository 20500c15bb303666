// Package why names the cause of a consumer that stands still, a disk that fills up, a slow look-up, or a quorum of
// controllers that is in trouble.
//
// It works in two steps. [Running] or [Directory] gathers facts (gather*.go). Rules without clock or I/O then turn the
// facts into findings (rules_*.go). causes.go lists the rules, and says which cause explains which other one.
//
// A rule stays silent if the facts that it needs are unknown. doc/reference/why.md lists the conditions.
package why
