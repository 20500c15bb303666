// Package keystore turns Kafka's ssl.* settings into TLS configs for listeners and clients. It reads key stores and
// trust stores as PKCS12, JKS or PEM, and derives user names from client certificates as Kafka does.
//
// The package parses the stores itself, because the libraries for these formats leave out what decides Java's result:
// the mark on trusted certificates, several keys in one store, a separate key password, and stores that are read
// without a password. They also set no limit on the work that a file can ask for.
//
// The caller passes in the function that reads files. No error quotes a password or the content of a store.
package keystore
