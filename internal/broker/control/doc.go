// Package control is the controller role of a node. Every node that decides on the metadata, a single node too, checks
// that it is the only voter, creates the first users and removes expired tokens. A [Controller] also lets other brokers
// join: it keeps their sessions, holds periodic elections, and answers on the controller's listeners.
package control
