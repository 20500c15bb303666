// Package security contains authentication, authorization and quotas.
//
//   - keystore: keystores and TLS
//   - sasl: the SASL handshake, PLAIN and SCRAM
//   - oauth: OAUTHBEARER
//   - kerberos: GSSAPI
//   - login: the client's side of all mechanisms, for tools and nodes
//   - clientconn: the requests with which a node or a command negotiates versions and logs in
//   - auth: ACLs and the audit log
//   - quota: rates and throttle times
//   - secretfile: files that hold secrets
//
// May import: base, java, kafka.
package security
