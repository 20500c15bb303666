// Package keystore turns Kafka's ssl.* settings into TLS configs for listeners and clients. It reads keystores and
// truststores as PKCS12, JKS or PEM, validates peer certificate chains as Java does, and derives user names from client
// certificates as Kafka does.
//
// A chain is the list of certificates that a peer sends, beginning with its own, the leaf. An anchor is a certificate
// in the truststore. A path leads from a leaf to an anchor, and each of its certificates is signed by the next.
//
// The caller passes in the clock and the function that reads files. No error quotes a password or the content of a
// store.
//
// Name constraints are stricter than in Java, which accepts an excluded subject if it uses another ASN.1 string type,
// and drops a permitted subtree that a subordinate issuer excludes. Here the constraints also cover every host that a
// wildcard can match.
//
// The package parses the stores itself (RFC 7292, 8018 and 2268), because it must find the same keys and trusted
// certificates as Java. go-pkcs12 does not show which certificates Java trusts in a file that also holds a key.
// keystore-go cannot read a JKS truststore without its password. youmark/pkcs8 reads only PBES2, and Kafka on Java 17
// only PBES1. All cryptography comes from the standard library, except RC2, which Java 8 uses for certificates.
package keystore
