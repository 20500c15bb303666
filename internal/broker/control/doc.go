// Package control is the controller role of a node. Every node that decides on the metadata, a single node too, creates
// the first users and removes expired tokens. A [Controller] is one that other nodes can join: it answers on the
// controller's listeners, and holds periodic elections while it is the active one.
//
// One of several controllers must answer the others before it knows the metadata. [Joins] recognizes it by its
// settings, [FindClusterID] lets it start unformatted, and [Users] says who can log in meanwhile.
package control
