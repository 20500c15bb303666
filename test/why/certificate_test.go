package why_test

import (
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
