package connectcheck_test

import (
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/certs"
	"tidemark/test/harness/connecttest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/scripted"
)

func TestWhyAsAClientOfTidemark(t *testing.T) { connecttest.Run(t, node.InProcess{}) }

const bootstrap, bootstrapIP = "kafka.test:29092", "192.0.2.1:29092"

// networkTo routes the bootstrap address to a server.
func networkTo(server string) *connecttest.Network {
	return &connecttest.Network{Routes: map[string]string{bootstrapIP: server}, Hosts: map[string]string{
		"kafka.test": "192.0.2.1", "alias.test": "192.0.2.1", "localhost": "::1 127.0.0.1", "six.test": "2001:db8::1",
		"dual.test": "2001:db8::1 192.0.2.1", "stale.test": "192.0.2.1 192.0.2.9"}}
}

// serveBroker serves metadata with one broker for each address. It accepts no credentials.
func serveBroker(t *testing.T, l net.Listener, cluster, addresses string) string {
	return scripted.Serve(t, l, func(request kmsg.Request) kmsg.Response {
		response := scripted.Usual(request)
		switch r := response.(type) {
		case *kmsg.SASLAuthenticateResponse:
			t.Error("the client sent credentials")
		case *kmsg.SASLHandshakeResponse:
			r.SupportedMechanisms = []string{"PLAIN"}
		case *kmsg.MetadataResponse:
			r.ClusterID = &cluster
			for i, address := range strings.Fields(addresses) {
				host, port, _ := cli.HostPort(address)
				r.Brokers = append(r.Brokers, kmsg.MetadataResponseBroker{NodeID: int32(i + 1), Host: host, Port: int32(port)})
			}
		}
		return response
	})
}

func advertising(t *testing.T, addresses string) string {
	return serveBroker(t, scripted.Listen(t), "ours", addresses)
}

// serveRaw calls respond with the first bytes of each connection. It closes the connection after the reply, unless that
// is "hang".
func serveRaw(t *testing.T, l net.Listener, respond func(request string) string) string {
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				request := make([]byte, 8192)
				n, _ := conn.Read(request)
				if reply := respond(string(request[:n])); reply == "hang" {
					_, _ = io.Copy(io.Discard, conn)
				} else {
					_, _ = io.WriteString(conn, reply)
				}
			}()
		}
	}()
	return l.Addr().String()
}

func replying(t *testing.T, reply string) string {
	return serveRaw(t, scripted.Listen(t), func(string) string { return reply })
}

func TestAdvertisedAddressesAreCuredByTheAdvice(t *testing.T) {
	foreign := serveBroker(t, scripted.Listen(t), "theirs", "localhost:9092")
	for _, c := range []struct{ cause, advertised, ip, target string }{
		{"unresolved-host", "3f2a9c:9092", "", ""},
		{"advertised-loopback", "localhost:9092", "", ""},
		{"advertised-loopback", "localhost:9092", "127.0.0.1:9092", foreign},
		{"advertised-wildcard", "0.0.0.0:9092", "", ""},
		{"advertised-wildcard", "[::]:9092", "", ""},
		{"advertised-wildcard", ":9092", "", ""},
		{"advertised-private", "172.17.0.2:9092", "", connecttest.Dropped},
		{"advertised-port", "kafka.test:9092", "", ""},
		{"ip-version", "six.test:29092", "[2001:db8::1]:29092", connecttest.Unroutable},
		{"connect-timeout", "192.0.2.7:9092", "", connecttest.Dropped},
		{"wrong-cluster", "192.0.2.7:9092", "", foreign},
		{"connection-closed", "192.0.2.7:9092", "", replying(t, "")},
		{"not-kafka", "192.0.2.7:9092", "", replying(t, "HTTP/1.1 400 Bad Request\r\n")},
	} {
		t.Run(c.cause, func(t *testing.T) {
			nw := networkTo(advertising(t, c.advertised))
			nw.Routes[cmp.Or(c.ip, c.advertised)] = c.target
			r := connecttest.Why(t, nw, nil, bootstrap).Want(t, c.cause, "reached 0 of 1")
			advised := regexp.MustCompile(`advertised.listeners .*? such as (\S+),`).FindStringSubmatch(r.Output)
			if advised == nil {
				t.Fatal("the advice has no address")
			}
			connecttest.Why(t, networkTo(advertising(t, advised[1])), nil, bootstrap).Want(t, "", "reached 1 of 1")
		})
	}
}

func TestAdvertisedAddressesOfOtherBrokersAndListeners(t *testing.T) {
	for addresses, cause := range map[string]string{
		bootstrap + " KAFKA.test:29092": "advertised-duplicate",
		bootstrap + " 192.0.2.2:29092":  "port-closed",
		"192.0.2.1:9092":                "wrong-listener",
		"":                              "no-metadata",
	} {
		nw := networkTo(advertising(t, addresses))
		nw.Routes["192.0.2.1:9092"] = advertising(t, "internal:9092")
		connecttest.Why(t, nw, nil, bootstrap).Want(t, cause)
	}
}

func TestBootstrapAddresses(t *testing.T) {
	nw := networkTo(advertising(t, bootstrap))
	nw.Routes["192.0.2.1:1"], nw.Routes["192.0.2.1:2"] = connecttest.Dropped, connecttest.Unroutable
	nw.Routes["192.0.2.1:3"] = serveBroker(t, scripted.Listen(t), "theirs", "kafka.test:3")
	for _, c := range []struct{ line, causes, text string }{
		{"kafka.test", "bootstrap-address", "as in kafka.test:9092"},
		{"https://kafka.test/", "bootstrap-address", "as in kafka.test:9092"},
		{"::1", "bootstrap-address", "as in [::1]:9092"},
		{"kafka.test:70000", "bootstrap-address", "65535"},
		{"a:1;b:2", "bootstrap-address", "HOST:PORT,HOST:PORT"},
		{",", "bootstrap-address", "HOST:PORT"},
		{"kafka://app:" + connecttest.Password + "@" + bootstrap, "bootstrap-address", "not shown"},
		{"SSL://" + bootstrap, "bootstrap-address", "reached 1 of 1"},
		{"PLAINTEXT://" + bootstrap, "", "reached 1 of 1"},
		{"typo.test:9092", "unresolved-host", "no bootstrap server could be used"},
		{"kafka.test:9092", "port-closed", `"step":"tcp","address":"kafka.test:9092"`},
		{"kafka.test:1", "connect-timeout", "firewalls"},
		{"kafka.test:2", "no-route", "unreachable"},
		{"six.test:29092", "port-closed", "use an IPv4 address"},
		{"dual.test:29092 --all", "", "ip-version"},
		{"stale.test:29092", "port-closed", "192.0.2.9 fails"},
		{"typo.test:9092," + bootstrap, "unresolved-host", `"warning"`},
		{bootstrap + ",kafka.test:3", "wrong-cluster", "theirs"},
	} {
		connecttest.Why(t, nw, nil, c.line).Want(t, c.causes, c.text)
	}
	for flags, text := range map[string]string{"dir": "cannot be combined", "--about disks": "cannot check disks",
		"--timeout 0s": "positive", "--config x": "--command-config", "--command-config absent": "no such file"} {
		must.Succeed(t, connecttest.Why(t, nw, nil, bootstrap+" "+flags).Check(2, "", text))
	}
}

func listenTLS(t *testing.T, own *certs.Certificate) net.Listener {
	return tls.NewListener(scripted.Listen(t), &tls.Config{Certificates: []tls.Certificate{*own.TLS()},
		MinVersion: tls.VersionTLS13})
}

func forKafka(r *certs.Request) { r.DNSNames = []string{"kafka.test"} }

func trusting(t *testing.T, ca *certs.Certificate) map[string]string {
	settings := ca.Settings(t, certs.PKCS12, nil)
	settings["security.protocol"] = "SSL"
	return settings
}

func TestOtherServices(t *testing.T) {
	ca := certs.NewCA(t)
	onlyHTTP := func(request string) string {
		if strings.Contains(request, " HTTP/") {
			return "HTTP/1.0 200 OK\r\n"
		}
		return ""
	}
	for _, c := range []struct{ server, flags, cause, text string }{
		{replying(t, "SSH-2.0-OpenSSH\r\n"), "", "not-kafka", "SSH-2.0"},
		{serveRaw(t, scripted.Listen(t), onlyHTTP), "", "not-kafka", "an HTTP server"},
		{serveRaw(t, listenTLS(t, ca.Issue(t, "web", forKafka)), onlyHTTP), "", "not-kafka", "an HTTP server"},
		{replying(t, ""), "", "connection-closed", "proxy"},
		{replying(t, "hang"), " --timeout 10ms", "no-response", "10ms"},
	} {
		for _, settings := range []map[string]string{nil, trusting(t, ca)} {
			connecttest.Why(t, networkTo(c.server), settings, bootstrap+c.flags).Want(t, c.cause, c.text)
		}
	}
}

func TestBrokerCertificates(t *testing.T) {
	ca := certs.NewCA(t)
	settings := trusting(t, ca)
	connect := func(advertised string, change func(*certs.Request)) connecttest.Result {
		server := serveBroker(t, listenTLS(t, ca.Issue(t, "broker", forKafka, change)), "ours", advertised)
		return connecttest.Why(t, networkTo(server), settings, bootstrap)
	}
	connect(bootstrap, func(r *certs.Request) { r.NotAfter = time.Now().Add(-time.Hour) }).Want(t, "expired-certificate")
	connect(bootstrap, func(r *certs.Request) { r.NotBefore = time.Now().Add(time.Hour) }).Want(t, "expired-certificate")
	connect("alias.test:29092", forKafka).Want(t, "certificate-name", "advertised.listeners", "with alias.test as")
	connect("alias.test:29092", func(r *certs.Request) { r.DNSNames = append(r.DNSNames, "alias.test") }).Want(t, "")
	connect(bootstrap, forKafka).Want(t, "")
	settings["ssl.enabled.protocols"] = "TLSv1.2"
	connect(bootstrap, forKafka).Want(t, "tls-handshake")
}

func TestCredentialsNeedTheConfiguredSecurity(t *testing.T) {
	unverified := serveBroker(t, listenTLS(t, certs.NewCA(t).Issue(t, "broker", forKafka)), "ours", bootstrap)
	for protocol, cause := range map[string]string{"SASL_SSL": "untrusted-certificate",
		"SASL_PLAINTEXT": "security-protocol"} {
		connecttest.Why(t, networkTo(unverified), connecttest.Login(protocol, connecttest.Password), bootstrap).Want(t, cause)
	}
	// The first server closes the TLS connection, as the second would if it limited the size of requests.
	unencrypted := networkTo(replying(t, "") + " " + advertising(t, bootstrap))
	connecttest.Why(t, unencrypted, connecttest.Login("SASL_SSL", connecttest.Password), bootstrap).
		Want(t, "security-protocol", "SASL_PLAINTEXT", "not encrypted")
}

func TestUnusableClientSettings(t *testing.T) {
	settings := connecttest.Login("SASL_PLAINTEXT", connecttest.Password)
	delete(settings, "sasl.mechanism")
	r := connecttest.Why(t, networkTo(""), settings, bootstrap)
	must.Succeed(t, r.Check(2, "", "--command-config: sasl.mechanism is GSSAPI"))
	settings = map[string]string{"security.protocol": "sasl_ssl", "sasl.mechanism": "PLAIN",
		"sasl.password": connecttest.Password}
	must.Succeed(t, connecttest.Why(t, networkTo(""), settings, bootstrap).Check(2, "", "sasl.jaas.config"))
}

func TestBrokerThatClosesTheConnectionAtMetadata(t *testing.T) {
	server := scripted.Serve(t, scripted.Listen(t), func(request kmsg.Request) kmsg.Response {
		if request.Key() == kmsg.Metadata.Int16() {
			return nil
		}
		return scripted.Usual(request)
	})
	r := connecttest.Why(t, networkTo(server), nil, bootstrap).Want(t, "no-metadata", "starting, stopping or fenced")
	if strings.Contains(r.Output, "security protocol") {
		t.Errorf("the protocol matches, but is blamed:\n%s", r.Output)
	}
}
