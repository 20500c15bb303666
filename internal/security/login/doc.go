// Package login is the client's side of SASL. It turns Kafka's sasl.* settings and JAAS modules into a mechanism for
// franz-go: [ForTool] for a command, and [ForNode] for a node that connects to other nodes. Package sasl is the
// server's side.
//
//   - mechanism.go: the choice of the mechanism, and those with passwords
//   - kerberos.go: GSSAPI, from a ticket cache or a keytab
//   - oauth.go, retriever.go, assertion.go: OAUTHBEARER, and how its tokens are obtained
//   - renewal.go: how a node keeps tokens and tickets fresh, so that no login waits for a third party
//
// Concurrency: the mechanisms are safe for concurrent use.
package login
