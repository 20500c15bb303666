// Package overload gives clusters of Tidemark and Kafka more client work than their CPU quotas allow, and checks that
// Tidemark's cluster stays intact. It needs the build tag "oracle", and root to create cgroups.
//
// The clients share the machine with the nodes, so each load is much cheaper to send than to serve. Clients connect
// before the quotas apply, unless connecting is part of the load.
package overload
