// Package budget divides what a process has only so much of among the parts of a node: memory, file descriptors and
// connections.
package budget
