// Package listeners turns the configs of a node's listeners into sockets, TLS handshakes and SASL authentication, and
// into the dialers with which the node reaches the listeners of other nodes. Package server serves the sockets, and the
// packages under security implement the mechanisms.
//
// Startup uses a [Set] in this order, and omits the steps for listeners that the node does not have:
//
//  1. [Set.OpenController]
//  2. [Set.LoadSecurity], [Set.CheckStored] and [Set.CheckPorts], which find mistakes before anything is written
//  3. [Set.OpenClients], as late as possible, because scripts assume that a broker with an open port is ready
//  4. [Set.WarnOfExposure]
//
// Later, [Set.CheckChange] checks a dynamic change of configs, and [Set.Reconfigure] applies it.
//
// The files:
//
//   - ports.go, addresses.go: sockets, and advertised addresses
//   - tls.go, client_stores.go, renewal.go: the keystores of listeners and dialers, and their renewal
//   - logins.go, mechanisms.go, jaas.go: the SASL mechanisms of a listener; authentication metrics and audit logging
//   - scram.go, oauth.go, kerberos.go: the settings and keys of one mechanism each
//   - protections.go, changes.go: mistakes that end startup, and the access that a change of configs withdraws
//   - dialers.go: connections to other nodes
//
// Concurrency: the steps of startup run on one goroutine. The other methods are safe for concurrent use afterwards.
package listeners
