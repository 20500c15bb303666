// Package why diagnoses outages, stuck clients, growing disk usage and slow timestamp lookups.
//
// It works in four steps:
//
//  1. [DiagnoseSurvey], [DiagnoseCluster], [DiagnoseClient] or [DiagnoseDirs] gathers a clusterState (gather*.go). In a
//     cluster, each broker sends its part to the node that runs the diagnosis.
//  2. Rules, which see neither the selection nor a clock and do no I/O, turn it into findings (rules_*.go).
//     outages.go and causes.go list them.
//  3. Each finding gets the groups and topics that it affects (scope.go), and its root causes (root_causes.go).
//  4. The question's filter is applied (selection.go).
//
// These terms are used throughout the package:
//
//   - A cause is a kind of problem, such as "open-transaction". A finding is one occurrence of a cause.
//   - A note is a finding of the lowest severity. It is hidden by default, unless it is marked as prominent.
//   - A survey is a snapshot of the state of all nodes, from package survey.
//   - An incident is a series of similar requests of one client that a broker remembers, from package incident.
//   - A gap is something that should have been examined but could not be.
//   - Names that end in Ms are Unix timestamps or durations in milliseconds. A timestamp of 0 is usually unknown.
//
// A rule reports nothing if the facts that it needs are unknown.
package why
