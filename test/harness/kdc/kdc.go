// Package kdc runs MIT's Kerberos server on loopback for a test. It needs Debian's krb5-kdc, krb5-admin-server and
// krb5-user, or their equivalents.
//
// Every client must get the server's krb5.conf, because the machine's own file may name real servers.
package kdc

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"tidemark/test/harness/proc"
)

const (
	// Realm is the server's realm, and the default realm of its krb5.conf.
	Realm = "TIDEMARK.TEST"
	// Service is the principal that clients expect of a broker on loopback.
	Service = "kafka/localhost"
)

// One file configures the server and its clients.
const configuration = `[libdefaults]
  default_realm = %[1]s
  dns_lookup_kdc = false
  dns_lookup_realm = false
  dns_canonicalize_hostname = false
  qualify_shortname = ""
  rdns = false
  udp_preference_limit = 1
[realms]
  %[1]s = {
    kdc = %[2]s
    kdc_listen = ""
    kdc_tcp_listen = %[2]s
    supported_enctypes = aes256-cts aes128-cts aes256-sha2 aes128-sha2
    database_name = %[3]s/principals
    key_stash_file = %[3]s/stash
  }
[domain_realm]
  localhost = %[1]s
[logging]
  kdc = STDERR
`

// KDC is a running server. It ends with its test.
type KDC struct {
	*proc.Process
	Config string // the path of its krb5.conf, for KRB5_CONFIG
}

// Start creates an empty realm and serves it.
func Start(t testing.TB) *KDC {
	t.Helper()
	dir := t.TempDir()
	k := &KDC{Config: filepath.Join(dir, "krb5.conf")}
	addr := fmt.Sprintf("127.0.0.1:%d", proc.FreePorts(t, 1)[0])
	if err := os.WriteFile(k.Config, fmt.Appendf(nil, configuration, Realm, addr, dir), 0o600); err != nil {
		t.Fatal(err)
	}
	k.run(t, "kdb5_util", "create", "-s", "-P", "test")
	k.Process = proc.Start(t, "krb5kdc", "env", k.command("krb5kdc", "-n")...)
	k.WaitListening(t, addr)
	return k
}

// JavaOption names the krb5.conf on the command line of a JVM, or in KAFKA_OPTS.
func (k *KDC) JavaOption() string { return "-Djava.security.krb5.conf=" + k.Config }

// Keytab creates a principal, given without the realm, and returns the path of a keytab with its keys.
func (k *KDC) Keytab(t testing.TB, principal string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keytab")
	k.run(t, "kadmin.local", "addprinc", "-randkey", "+requires_preauth", principal)
	k.Rekey(t, principal, path)
	return path
}

// Rekey gives a principal new keys and adds them to a keytab. options are those of kadmin's ktadd.
func (k *KDC) Rekey(t testing.TB, principal, keytab string, options ...string) {
	t.Helper()
	k.run(t, append(append([]string{"kadmin.local", "ktadd", "-k", keytab}, options...), principal)...)
}

// TicketCache logs a principal in with kinit and returns the path of the cache, for KRB5CCNAME.
func (k *KDC) TicketCache(t testing.TB, principal, keytab string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "tickets")
	k.run(t, "kinit", "-k", "-t", keytab, "-c", path, principal)
	return path
}

// JAAS returns the sasl.jaas.config of a broker or client that logs in with a keytab.
func JAAS(principal, keytab string) string {
	return fmt.Sprintf("com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true "+
		"keyTab=%q principal=%q;", keytab, principal+"@"+Realm)
}

// command returns the arguments with which env runs one of MIT's programs in this realm.
func (k *KDC) command(args ...string) []string {
	return append([]string{"KRB5_CONFIG=" + k.Config, "KRB5_KDC_PROFILE=" + os.DevNull,
		"PATH=" + os.Getenv("PATH") + ":/usr/sbin"}, args...)
}

func (k *KDC) run(t testing.TB, args ...string) {
	t.Helper()
	if r := proc.Run(t, "", "env", k.command(args...)...); r.Exit != 0 {
		t.Fatalf("%q: exit status %d\n%s%s", args, r.Exit, r.Stdout, r.Stderr)
	}
}
