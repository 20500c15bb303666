//go:build dist && linux

package image

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/manual"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// otherValues has the kinds of values that no running pod of the tests has.
const otherValues = `
image: {tag: "1.0@sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef", pullSecrets: ["123"]}
external:
  type: NodePort
  allowAnonymous: true
  nodes: [{host: 192.0.2.7, port: 30100}, {host: 192.0.2.7, port: 30101}, {host: "[2001:db8::7]", port: 30102}]
adminTokenSecret: "true"
serviceMonitor: {enabled: true, interval: 1m, labels: {release: "1"}}
resources: {limits: {cpu: 2, memory: 2147483648}}
antiAffinity: preferred
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{matchExpressions: [{key: fast, operator: Exists}]}]
nodeSelector: {disk: "on"}
tolerations: [{key: kafka, operator: Exists, effect: NoExecute, tolerationSeconds: 6000000}]
priorityClassName: system-cluster-critical
terminationGracePeriodSeconds: 86400
podSecurityContext: {runAsUser: 1000690000, runAsGroup: null, fsGroup: null}
podAnnotations: {note: "a: b\n# {{ c }}"}
podLabels: {team: "7", app.kubernetes.io/name: other}
serviceAccountAnnotations: {role: "arn:aws:iam::1:role/a"}
clusterDomain: example.org
config: {ssl.key.password: "${env:KEY}", num.partitions: null}
`

// awaitPods returns once the API server has admitted pods of the newest revision.
func (n *namespace) awaitPods(count int) (pods []podObject) {
	n.t.Helper()
	type statefulSet struct {
		Metadata struct{ Generation int }
		Status   struct {
			ObservedGeneration int
			UpdateRevision     string
		}
	}
	eventually.NoError(n.t, func() error {
		s := list[statefulSet](n, "apps/v1", "statefulsets")[0]
		pods = list[podObject](n, "v1", "pods")
		if s.Status.ObservedGeneration == s.Metadata.Generation && len(pods) == count &&
			pods[count-1].Metadata.Labels["controller-revision-hash"] == s.Status.UpdateRevision {
			return nil
		}
		return fmt.Errorf("the pods are missing: %s", list[struct{ Message string }](n, "v1", "events"))
	})
	return pods
}

// objects upgrades one release through all kinds of values, the guide's examples, and another version of the chart.
func objects(t *testing.T, cluster *kubernetes) {
	n := cluster.newNamespace(t, "kafka")
	const fixed = "storage: {size: 1.5Ti, className: \"7\"}\n"
	n.apply(fixed)
	n.awaitPods(3)
	refused(t, n.Request("POST", n.path("v1", "pods"), object{"metadata": object{"name": "root"}, "spec": object{
		"serviceAccountName": "kafka-tidemark", "containers": []object{{"name": "a", "image": "a"}}}}, nil), "PodSecurity")

	n.apply(fixed + otherValues)
	n.awaitPods(3)
	mentions(t, string(list[json.RawMessage](n, "v1", "pods")[2]), `"runAsUser":1000690000`, `"team":"7"`,
		`"memory":"2147483648"`, `"86340"`, "kafka-tidemark-2.kafka-tidemark-nodes."+n.name+".svc.example.org:9093")
	mentions(t, fmt.Sprintf("%s", list[json.RawMessage](n, "v1", "services")), `"nodePort":30102`)
	checkMonitor(n)

	guide := []byte(manual.Read(t, "doc/guides/kubernetes.md"))
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(guide, -1)
	if len(examples) == 0 {
		t.Error("the guide has no examples")
	}
	for _, example := range examples {
		n.apply(fixed + string(example[1]))
		n.awaitPods(3)
	}

	dir := t.TempDir()
	if r := proc.Run(t, "", "tar", "-xzf", *chart, "-C", dir); r.Exit != 0 {
		t.Fatal(r.Stderr)
	}
	mentions(t, helm(t, "lint", "--strict", repository, dir+"/tidemark").Stdout, " 0 chart(s) failed")
	helm(t, "package", dir+"/tidemark", "--version=9.0.0+1.a", "--app-version=9.0.0+1.a", "--destination="+dir)
	n.chart = dir + "/tidemark-9.0.0+1.a.tgz"
	n.apply(fixed)
	mentions(t, n.awaitPods(3)[2].Spec.Containers[0].Image, "registry.example.org/tidemark:9.0.0_1.a")
}

// checkMonitor expects that the ServiceMonitor finds each pod once: through one Service, which has its port.
func checkMonitor(n *namespace) {
	monitor := list[struct {
		Spec struct {
			Selector  struct{ MatchLabels map[string]string }
			Endpoints []struct{ Port string }
		}
	}](n, "monitoring.coreos.com/v1", "servicemonitors")[0].Spec
	var ports []string
	for _, s := range list[serviceObject](n, "v1", "services") {
		labels := maps.Clone(s.Metadata.Labels)
		maps.Copy(labels, monitor.Selector.MatchLabels)
		if maps.Equal(labels, s.Metadata.Labels) {
			ports = append(ports, fmt.Sprint(s.Spec.Ports))
		}
	}
	if len(ports) != 1 || !strings.Contains(ports[0], "{"+monitor.Endpoints[0].Port+" 9464}") {
		n.t.Errorf("the ServiceMonitor selects Services with the ports %v", ports)
	}
}

// Helm rejects another number of nodes. So does the API server, for the tools that only render the chart.
func fixedNodes(t *testing.T, cluster *kubernetes) {
	n := cluster.newNamespace(t, "tidemark")
	n.apply("nodes: 1")
	mentions(t, n.tryValues("nodes: 3").Stderr, "keep nodes=1")
	dir := t.TempDir()
	rendered := helm(t, "template", n.release, n.chart, repository, "--namespace="+n.name)
	must.Succeed(t, writeFile(dir+"/templates/all.yaml", []byte(rendered.Stdout), 0o644),
		writeFile(dir+"/Chart.yaml", []byte("{apiVersion: v2, name: rendered, version: 1.0.0}"), 0o644))
	n.chart = dir
	mentions(t, n.tryValues("").Stderr, "updates to statefulset spec")
	n.awaitPods(1)
}

func TestChartNotesSelectThePods(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"tidemark", "kafka", "1.kafka"} {
		r := helm(t, "install", release, *chart, repository, "--dry-run=client")
		manifests, selector, found := strings.Cut(r.Stdout, " delete pod -l ")
		if !found {
			t.Fatalf("the notes have no such command: %s", r.Stderr)
		}
		for label := range strings.SplitSeq(strings.TrimSpace(selector), ",") {
			mentions(t, strings.ReplaceAll(manifests, `"`, ""), strings.Replace(label, "=", ": ", 1)+"\n")
		}
	}
}

func TestChartRendersTheSameEachTime(t *testing.T) {
	t.Parallel()
	values := certs.File(t, fmt.Appendf(nil, securedValues, publicName, "shelf", "https://s3.example.org"))
	render := func() proc.Result { return helm(t, "template", "a", *chart, repository, "--values="+values) }
	if first := render(); first.Exit != 0 || first != render() {
		t.Errorf("the second rendering differs, or the first has failed: %s", first.Stderr)
	}
}

func TestChartPassesExtraArgs(t *testing.T) {
	t.Parallel()
	values := certs.File(t, []byte("extraArgs: [--set, tidemark.remote.recovery=local]"))
	r := helm(t, "template", "a", *chart, repository, "--values="+values)
	mentions(t, r.Stdout, "--log-format=text]\n          args: [\"--set\",\"tidemark.remote.recovery=local\"]\n")
}

func TestChartScrapesOverTLS(t *testing.T) {
	t.Parallel()
	r := helm(t, "template", "tidemark", *chart, repository, "--namespace=kafka",
		"--set=tls.secret=a,tls.adminPort=true,serviceMonitor.enabled=true")
	mentions(t, r.Stdout, "tidemark.admin.listener=https://:9464", "scheme: https",
		"serverName: tidemark-0.tidemark-nodes.kafka.svc.cluster.local")
}

const monitored = "nodes: 1\nserviceMonitor: {enabled: true}\n"

func TestChartAcceptsTheRemediesOfItsRefusals(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"sasl: {secret: a, encryptedNetwork: true}":                               "CLIENT:SASL_PLAINTEXT",
		monitored + "adminTokenSecret: admin\nconfig: {authorizer.class.name: a}": `{name: "admin", key: token}`,
		monitored + "configSecret: settings":                                      "SCRAPED_WITHOUT_TOKEN",
		monitored + "config: {authorizer.class.name: ''}":                         "kind: ServiceMonitor",
		"nodes: 1\nconfig: {authorizer.class.name: a}":                            "authorizer.class.name=a",
	} {
		r := helm(t, "template", *chart, repository, "--values="+certs.File(t, []byte(values)))
		hasToken := strings.Contains(r.Stdout, "tidemark.admin.token.file=")
		if !strings.Contains(r.Stdout, want) || hasToken != strings.Contains(values, "adminTokenSecret") {
			t.Errorf("%s: want %q, got %s%s", values, want, r.Stdout, r.Stderr)
		}
	}
}

func TestChartRejectsInvalidValues(t *testing.T) {
	t.Parallel()
	mentions(t, helm(t, "template", *chart).Stderr, "set image.repository")
	const one = "nodes: 1\nexternal: "
	for _, wrong := range [][2]string{
		{"nodes: 2", "nodes"}, {"nodes: null", "nodes"}, {"replicas: 3", "replicas"}, {"tls: {enabled: true}", "enabled"},
		{"image: {tag: 1.10}", "tag"}, {"storage: {size: 10GB}", "size"}, {"log: {level: loud}", "level"},
		{"fullnameOverride: Kafka", "fullnameOverride"}, {"terminationGracePeriodSeconds: 30", "terminationGrace"},
		{"podLabels: {a: 1}", "podLabels"}, {"sasl: {secret: a, nodeUser: 'a\"b'}", "nodeUser"},
		{"config: {num: {partitions: 3}}", "num"}, {"config: {'a=b': 1}", "a=b"},
		{"config: {log.retention.ms: 9223372036854775807}", "log.retention.ms"},
		{"config: {listeners: 'A://:1'}", "remove listeners"}, {"config: {node.id: 1}", "remove node.id"},
		{"config: {ssl.key.password: a}", "configSecret"},
		{"config: {rsm.config.storage.aws.secret.access.key: a}", "configSecret"},
		{`config: {listener.name.client.plain.sasl.jaas.config: 'A required user_a="b";'}`, "configSecret"},
		{"extraBrokers: -1", "extraBrokers"}, {"extraBrokers: 1.5", "extraBrokers"},
		{"{nodes: 1, extraBrokers: 1}", "needs nodes=3"},
		{"{extraBrokers: 2, external: {type: NodePort, nodes: [{host: a, port: 1}]}}", "5 entries"},
		{"config: {authorizer.class.name: a}", "super.users"}, {"sasl: {secret: a}", "sasl.encryptedNetwork=true"},
		{monitored + "config: {authorizer.class.name: a}", "set adminTokenSecret"},
		{monitored + "config: {tidemark.admin.token.file: /a}", "set adminTokenSecret"},
		{monitored + "extraArgs: [--set, authorizer.class.name=a]", "set adminTokenSecret"},
		{monitored + "extraArgs: [--set=authorizer.class.name=a]", "set adminTokenSecret"},
		{"tls: {requireClientCertificate: true}", "needs tls.secret"}, {"tls: {adminPort: true}", "needs tls.secret"},
		{"tiers: {bucket: a}", "set tiers.prefix"}, {"tiers: {secret: a}", "need tiers.bucket"},
		{"tiers: {bucket: a, prefix: a, endpoint: 'https://user:password@a'}", "endpoint"},
		{"external: {type: LoadBalancer}", "3 entries"}, {one + "{type: Ingress}", "type"},
		{one + "{nodes: [{host: a, port: 1}]}", "needs external.type"},
		{one + "{type: NodePort, nodes: [{host: 'a,B://c', port: 1}]}", "host"},
		{one + "{type: NodePort, nodes: [{host: a, port: 1}]}", "external.allowAnonymous"},
		{one + "{type: NodePort, sourceRanges: [10.0.0.0/8]}", "needs external.type=LoadBalancer"},
		{"external: {type: NodePort, allowAnonymous: true, nodes: [&a {host: a, port: 1}, *a, *a]}", "different host"},
	} {
		r := helm(t, "template", *chart, repository, "--values="+certs.File(t, []byte(wrong[0])))
		if r.Exit == 0 || !strings.Contains(r.Stderr, wrong[1]) {
			t.Errorf("%s: want a refusal with %q, got %q", wrong[0], wrong[1], r.Stderr)
		}
	}
}
