//go:build dist && linux

package image

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
)

// Each password begins with "topsecret", and has what a shell, JAAS or a properties file could take for syntax.
const (
	nodePassword  = `topsecret "n" \ \n ${env:HOME} $(id) ü;,& %s`
	alicePassword = `topsecret 'a' \" /* ü # = \`
)

type dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// certificate returns the keys of a Secret for the names that the guide lists.
func (k *kubelet) certificate(authority *certs.Certificate) map[string]string {
	own := authority.Issue(k.t, "tidemark", func(r *certs.Request) {
		r.IPAddresses = nil
		r.DNSNames = []string{"*.tidemark-nodes." + k.domain(), "tidemark", "tidemark." + k.domain(), "*.kafka.example.org"}
	})
	return map[string]string{"ca.crt": string(authority.PEM()), "tls.crt": string(own.PEM()),
		"tls.key": strings.TrimSpace(string(own.KeyPEM(k.t)))}
}

func overTLS(dial dialer, config *tls.Config) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := dial(ctx, network, to)
		if err != nil {
			return nil, err
		}
		config := config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(to)
		return tls.Client(conn, config), nil
	})
}

func login(user, password string) kgo.Opt {
	return kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism())
}

func (k *kubelet) createUsers() {
	k.createSecret("users", map[string]string{"node": nodePassword, "alice": alicePassword + "\n"})
}

// expectRefusal tries the options on a client of their own.
func (k *kubelet) expectRefusal(reason string, options ...kgo.Opt) {
	k.t.Helper()
	client := k.client(append(options, kgo.RequestRetries(0))...)
	_, err := kadm.NewClient(client).CreateTopic(patient(k.t), 1, -1, nil, "a")
	refused(k.t, err, reason)
}

func tlsAlone(t *testing.T, cluster *kubernetes) {
	k, authority := cluster.newKubelet(t, "tidemark"), certs.NewCA(t)
	k.createSecret("certificate", k.certificate(authority))
	k.createSecret("blank", map[string]string{"authorizer.class.name": " \n"}) // no authorizer, so no token is needed
	k.install("{tls: {secret: certificate}, configSecret: blank, serviceMonitor: {enabled: true}}")
	l := startLoad(t, k.client(overTLS(k.net.dial, authority.ClientConfig(nil))), nil)
	k.until("the first writes", l.more(10))
	l.verify()

	p, renewed := k.pods["tidemark-0"], k.certificate(authority)
	must.Succeed(t, k.Request("PATCH", k.path("v1", "secrets/certificate"), object{"stringData": renewed}, nil))
	for _, v := range p.Spec.Volumes {
		k.fill(p.volumes[v.Name], p.podObject, v)
	}
	k.until("the keystore has the renewed certificate", func() bool {
		store, err := os.ReadFile(p.volumes["run"] + "/keystore.pem")
		return err == nil && string(store) == renewed["tls.key"]+"\n"+renewed["tls.crt"]
	})
}

func saslAlone(t *testing.T, cluster *kubernetes) {
	k := cluster.newKubelet(t, "tidemark")
	k.createUsers()
	k.install("sasl: {secret: users, encryptedNetwork: true}")
	k.expectRefusal("SASL_AUTHENTICATION_FAILED", login("alice", "wrong"))
	k.pods["tidemark-0"].tool("echo SCRAM-SHA-512=password=topsecret | " +
		"kafka-configs --alter --user bob --add-config-file /dev/stdin")
	client := k.client(kgo.SASL(scram.Auth{User: "bob", Pass: "topsecret"}.AsSha512Mechanism()))
	for _, id := range []int{0, 1, 2} { // each learns of the user on its own
		eventually.NoError(t, func() error {
			_, err := client.Broker(id).Request(patient(t), kmsg.NewPtrMetadataRequest())
			return err
		})
	}
	l := startLoad(t, client, nil)
	k.until("the first writes", l.more(10))
	l.verify()
}

// serveBucket makes an S3 server reachable for the pods, with TLS, and returns its address.
func (k *kubelet) serveBucket(store *s3test.Server, authority *certs.Certificate) string {
	var listener net.Listener
	target, err := url.Parse(store.URL)
	must.Succeed(k.t, err, k.net.host.do(func() (err error) {
		listener, err = net.Listen("tcp", hostIP.String()+":9000")
		return err
	}))
	own := authority.Issue(k.t, "bucket", func(r *certs.Request) { r.IPAddresses = []net.IP{hostIP.AsSlice()} })
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(target),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{*own.TLS()}}}
	go func() { _ = server.ServeTLS(listener, "", "") }() // it ends with Close
	k.t.Cleanup(func() { _ = server.Close() })
	return "https://" + listener.Addr().String()
}

const securedValues = `
tls: {secret: certificate, requireClientCertificate: true}
sasl: {secret: users}
configSecret: settings
adminTokenSecret: admin
external:
  type: LoadBalancer
  nodes:
    - {host: a.kafka.example.org, port: 443, annotations: {%[1]s: a.kafka.example.org}}
    - {host: b.kafka.example.org, port: 443, annotations: {%[1]s: b.kafka.example.org}}
    - {host: c.kafka.example.org, port: 9094, annotations: {%[1]s: c.kafka.example.org}}
tiers: {bucket: %s, prefix: kafka/, endpoint: "%s", secret: bucket}
extraEnv: [{name: SSL_CERT_FILE, value: /etc/authority/ca.crt}]
extraVolumes: [{name: authority, secret: {secretName: authority}}]
extraVolumeMounts: [{name: authority, mountPath: /etc/authority}]
config:
  authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
  super.users: User:alice
  rlmm.config.remote.log.metadata.topic.num.partitions: 2
  remote.log.manager.task.interval.ms: 300
  log.retention.check.interval.ms: 300
  log.initial.task.delay.ms: 300
`

// A client outside writes to a tiered topic while a pod is evicted, and then reads the records from the bucket.
func secured(t *testing.T, cluster *kubernetes) {
	k, authority, store := cluster.newKubelet(t, "tidemark"), certs.NewCA(t), s3test.Fake(t)
	k.createUsers()
	k.createSecret("certificate", k.certificate(authority))
	k.createSecret("authority", map[string]string{"ca.crt": string(authority.PEM())})
	k.createSecret("admin", map[string]string{"token": "topsecret-token"})
	tokenKey := strings.ReplaceAll(nodePassword, "${", "{") // in a config, that would be a placeholder
	k.createSecret("settings", map[string]string{"delegation.token.secret.key": tokenKey, "broker.rack": `a\b` + "\n"})
	k.createSecret("bucket", map[string]string{"AWS_ACCESS_KEY_ID": s3test.AccessKey,
		"AWS_SECRET_ACCESS_KEY": s3test.SecretKey})
	k.install(fmt.Sprintf(securedValues, publicName, s3test.Bucket, k.serveBucket(store, authority)))

	outside, alice := kgo.SeedBrokers("a.kafka.example.org:443"), login("alice", alicePassword)
	k.expectRefusal("certificate required", outside, alice, overTLS(k.dialFromOutside, authority.ClientConfig(nil)))
	client := k.client(outside, alice, overTLS(k.dialFromOutside, authority.ClientConfig(authority.Issue(t, "alice"))))
	l := startLoad(t, client, map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1"),
		"segment.ms": new("1000")})
	l.awaitReplicas(3)
	evicted := k.pods["tidemark-1"]
	k.until("the budget allows an eviction", func() bool { return k.evict("tidemark-1") == nil })
	k.until("the pod has stopped", func() bool { return k.pods["tidemark-1"] != evicted })
	k.rollOut()
	p := k.pods["tidemark-0"]
	k.until("the first records have left the disks", func() bool {
		return !strings.Contains(p.tool("kafka-get-offsets --topic ledger --time earliest-local"), ":0\n")
	})
	before := store.Downloaded.Load()
	l.verify()
	if store.Downloaded.Load() == before {
		t.Error("no record came from the bucket")
	}
	mentions(t, p.tool("kafka-configs --describe --all --broker 0"), ` broker.rack=a\b `)
	_, err := p.get("admin", "/metrics", "")
	refused(t, err, "401")
	metrics, err := p.get("admin", "/metrics", "topsecret-token")
	must.Succeed(t, err)
	mentions(t, metrics, "tidemark_ready 1")

	shown := fmt.Sprintf("%s %s %s %s", list[json.RawMessage](k.namespace, "v1", "pods"),
		list[json.RawMessage](k.namespace, "v1", "configmaps"), p.shell("cat /proc/[0-9]*/cmdline || true"), p.output())
	if strings.Contains(shown, "topsecret") || strings.Contains(shown, s3test.SecretKey) {
		t.Error("a pod, a ConfigMap, a command line or the log shows a secret")
	}
}
