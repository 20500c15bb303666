//go:build dist && linux

package image

import (
	"crypto/rand"
	"encoding/json"
	"flag"
	"os"
	"strings"
	"testing"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/kube"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

var chart = flag.String("chart", "../../../dist/tidemark-chart.tgz", "the Helm chart to test")

// object is a piece of JSON or YAML.
type object = map[string]any

// kubernetes is a control plane without a scheduler or kubelet.
type kubernetes struct{ *kube.ControlPlane }

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{kube.Start(t)}
	definition, err := os.ReadFile("testdata/servicemonitors.json")
	must.Succeed(t, err,
		k.Request("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", json.RawMessage(definition), nil),
		k.Request("POST", "/api/v1/nodes", object{"metadata": object{"name": machine}}, nil))
	eventually.NoError(t, func() error {
		return k.Request("GET", "/apis/monitoring.coreos.com/v1/servicemonitors", nil, nil)
	})
	return k
}

// namespace enforces the restricted level of Pod Security, and holds one release of the chart.
type namespace struct {
	*kubernetes
	t             *testing.T
	name, release string
	chart         string
}

func (k *kubernetes) newNamespace(t *testing.T, release string) *namespace {
	n := &namespace{kubernetes: k, t: t, name: "n" + strings.ToLower(rand.Text()[:8]), release: release, chart: *chart}
	const level = "pod-security.kubernetes.io/"
	must.Succeed(t, k.Request("POST", "/api/v1/namespaces", object{"metadata": object{"name": n.name,
		"labels": object{level + "enforce": "restricted", level + "warn": "restricted"}}}, nil))
	return n
}

// path locates objects of this namespace, such as "pods/NAME" of the API "v1".
func (n *namespace) path(api, objects string) string {
	if api == "v1" {
		return "/api/v1/namespaces/" + n.name + "/" + objects
	}
	return "/apis/" + api + "/namespaces/" + n.name + "/" + objects
}

func list[T any](n *namespace, api, kind string) []T {
	var answer struct{ Items []T }
	must.Succeed(n.t, n.Request("GET", n.path(api, kind), nil, &answer))
	return answer.Items
}

func (n *namespace) createSecret(name string, texts map[string]string) {
	must.Succeed(n.t, n.Request("POST", n.path("v1", "secrets"),
		object{"metadata": object{"name": name}, "stringData": texts}, nil))
}

// helm runs without the settings of the machine's user.
func helm(t testing.TB, args ...string) proc.Result {
	return proc.Run(t, "", "env", append([]string{"-i", "HOME=" + t.TempDir(), kube.Program(t, "helm")}, args...)...)
}

const repository = "--set=image.repository=registry.example.org/tidemark"

func (n *namespace) helm(args ...string) proc.Result {
	return helm(n.t, append(args, "--kubeconfig="+n.Config, "--namespace="+n.name)...)
}

// tryValues installs or upgrades the release with values in YAML.
func (n *namespace) tryValues(values string) proc.Result {
	return n.helm("upgrade", "--install", n.release, n.chart, repository, "--values="+certs.File(n.t, []byte(values)))
}

// apply is tryValues for values that must not even cause a warning.
func (n *namespace) apply(values string) {
	n.t.Helper()
	if r := n.tryValues(values); r.Exit != 0 || r.Stderr != "" {
		n.t.Fatalf("helm ended with status %d:\n%s\nthe values:\n%s", r.Exit, r.Stderr, values)
	}
}

func mentions(t testing.TB, text string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
}
