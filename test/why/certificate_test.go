package why_test

import (
	"os"
	"testing"
	"time"

	"tidemark/test/harness/certs"
)

func TestCertificateThatExpiresIsReported(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		ca := certs.NewCA(t)
		leaf := ca.Issue(t, "broker", func(r *certs.Request) {
			r.DNSNames, r.NotAfter = []string{"node1"}, time.Now().Add(time.Minute)
		})
		settings := []string{"listener.security.protocol.map=IN:PLAINTEXT,OUT:SSL,CONTROLLER:PLAINTEXT"}
		for key, value := range ca.Settings(t, certs.PEM, leaf) {
			settings = append(settings, key+"="+value)
		}
		w.advertise("node1:9094", settings...)
		w.wantNoAlarm()
		time.Sleep(2 * time.Minute)
		w.wantAlarm("expired-certificate", "broker 1", "listener OUT")
	})
}

func TestRejectedRenewalIsReported(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		ca := certs.NewCA(t)
		forHost := func(r *certs.Request) { r.DNSNames = []string{"node1"} }
		stores := ca.Settings(t, certs.PEM, ca.Issue(t, "broker", forHost))
		settings := []string{"listener.security.protocol.map=IN:PLAINTEXT,OUT:SSL,CONTROLLER:PLAINTEXT"}
		for key, value := range stores {
			settings = append(settings, key+"="+value)
		}
		w.advertise("node1:9094", settings...)
		renew := func(issuer *certs.Certificate) {
			data := issuer.Issue(t, "broker", forHost).KeyStore(t, certs.PEM)
			w.must(os.WriteFile(stores["ssl.keystore.location"], data, 0o600))
			time.Sleep(2 * time.Minute)
		}
		renew(certs.NewCA(t))
		w.wantAlarm("rejected-certificate", "Node 1", "for OUT", "would reject the new one")
		renew(ca)
		w.wantNoAlarm()
	})
}
