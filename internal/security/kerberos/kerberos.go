// Package kerberos implements both sides of SASL/GSSAPI (RFC 4752): an [Acceptor] for the broker and a [Client] for
// tools and nodes. Like Kafka, it negotiates no security layer, and like Java 17 it accepts only AES keys.
//
// A client sends a ticket, which is encrypted with a key from the service's keytab, and an authenticator, which shows
// that the client has the ticket's session key. The code calls the authenticator the proof.
//
// Only the client contacts a key distribution center (KDC). The caller reads all files.
package kerberos

import "fmt"

// The four AES encryption types are accepted regardless of permitted_enctypes. RC4 and DES are not supported.
// sasl.kerberos.principal.to.local.rules cannot use lookaround or backreferences. The replay cache covers all
// listeners, but does not survive a restart.

// LoginModule is the JAAS class of GSSAPI.
const LoginModule = "com.sun.security.auth.module.Krb5LoginModule"

// recoverMalformed, when deferred, turns a panic into an error. The Kerberos library does not check the lengths in its
// input.
func recoverMalformed(what string, err *error) {
	if recover() != nil {
		*err = fmt.Errorf("%s is malformed", what)
	}
}
