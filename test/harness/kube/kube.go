// Package kube runs a Kubernetes control plane on loopback, for the tests of the Helm chart.
package kube

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"testing"

	"tidemark/test/harness/certs"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

type object = map[string]any

// ControlPlane is a real etcd, API server and controller manager.
type ControlPlane struct {
	Address string // of the API server
	Config  string // the path of an administrator's kubeconfig, which refers to no other file
	token   string
	client  *http.Client
}

// Program returns the path of Helm, etcd or one of Kubernetes' programs.
func Program(t testing.TB, name string) string { return proc.Installed(t, "tidemark-kubernetes", name) }

// Start runs a control plane until the test ends. It reaches kubelets by their host names, and does not monitor them.
func Start(t testing.TB) *ControlPlane {
	ports, authority := proc.FreePorts(t, 3), certs.NewCA(t)
	own := authority.Issue(t, "kube-apiserver")
	etcd := fmt.Sprint("http://127.0.0.1:", ports[0])
	certificate, key := certs.File(t, own.PEM()), certs.File(t, own.KeyPEM(t))
	k := &ControlPlane{Address: fmt.Sprint("127.0.0.1:", ports[2]), token: rand.Text(),
		client: &http.Client{Transport: &http.Transport{TLSClientConfig: authority.ClientConfig(nil)}}}
	url := "https://" + k.Address
	k.Config = certs.File(t, must.Value(json.Marshal(object{"apiVersion": "v1", "kind": "Config",
		"current-context": "test",
		"clusters": []object{{"name": "test", "cluster": object{"server": url,
			"certificate-authority-data": authority.PEM()}}},
		"users":    []object{{"name": "test", "user": object{"token": k.token}}},
		"contexts": []object{{"name": "test", "context": object{"cluster": "test", "user": "test"}}}})))
	start := func(name string, args ...string) *proc.Process { return proc.Start(t, name, Program(t, name), args...) }
	store := start("etcd", "--data-dir="+t.TempDir(), "--listen-client-urls="+etcd, "--advertise-client-urls="+etcd,
		fmt.Sprint("--listen-peer-urls=http://127.0.0.1:", ports[1]), "--unsafe-no-fsync")
	server := start("kube-apiserver", "--etcd-servers="+etcd, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		fmt.Sprint("--secure-port=", ports[2]), "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
		"--tls-cert-file="+certificate, "--tls-private-key-file="+key, "--service-account-issuer="+url,
		"--service-account-key-file="+certificate, "--service-account-signing-key-file="+key,
		"--kubelet-preferred-address-types=Hostname", "--disable-admission-plugins=TaintNodesByCondition",
		"--token-auth-file="+certs.File(t, []byte(k.token+",test,1,system:masters")))
	eventually.NoError(t, func() error {
		select {
		case <-server.Ended():
			t.Fatalf("the API server has ended:\n%s\netcd:\n%s", proc.Tail(server.Log(), 10), proc.Tail(store.Log(), 10))
		default:
		}
		return k.Request("GET", "/readyz", nil, nil)
	})
	start("kube-controller-manager", "--kubeconfig="+k.Config, "--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,disruption,endpointslice,garbagecollector,persistentvolume-binder,pvc-protection")
	return k
}

// Request sends a request to the API server. An error has the response's text.
func (k *ControlPlane) Request(method, path string, body, result any) error {
	var data []byte
	var err error
	if body != nil {
		if data, err = json.Marshal(body); err != nil {
			return err
		}
	}
	request, err := http.NewRequest(method, "https://"+k.Address+path, bytes.NewReader(data))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+k.token)
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := k.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch data, err = io.ReadAll(response.Body); {
	case err == nil && response.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s", method, path, data)
	case err == nil && result != nil:
		return json.Unmarshal(data, result)
	}
	return err
}
