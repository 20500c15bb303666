//go:build dist && linux

package image

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

const (
	machine = "machine"
	// round is the time between two rounds of probes. The chart's periods are longer, which only makes an update slower.
	round = 300 * time.Millisecond
)

// kubelet stands in for the scheduler, the kubelet, DNS and the load balancers of one namespace. It runs the pods that
// the real controllers create, and reports their probes to them. It works only during until.
type kubelet struct {
	*namespace
	net    *bridge
	disks  string
	pods   map[string]*pod   // by name
	routes map[string]string // from a load balancer's address to a pod's; net.mu guards it

	pending  string // a pod that finds no machine
	mayCrash bool
}

func (k *kubernetes) newKubelet(t *testing.T, release string) *kubelet {
	return &kubelet{namespace: k.newNamespace(t, release), net: newBridge(t), disks: t.TempDir(), pods: map[string]*pod{}}
}

func (k *kubelet) domain() string { return k.name + ".svc.cluster.local" }

func (k *kubelet) until(what string, done func() bool) {
	k.t.Helper()
	began := time.Now()
	eventually.True(k.t, what, func() bool {
		time.Sleep(round)
		for _, o := range list[podObject](k.namespace, "v1", "pods") {
			switch p := k.pods[o.Metadata.Name]; {
			case p != nil && o.Metadata.DeletionTimestamp != "":
				k.terminate(p)
			case p != nil:
				k.probe(p)
			case o.Metadata.Name != k.pending:
				k.start(o)
			}
		}
		k.publish()
		return done()
	})
	k.t.Logf("%s: %v", what, time.Since(began).Round(round))
}

// rounds returns a condition that holds from its n-th call on.
func rounds(n int) func() bool { return func() bool { n--; return n <= 0 } }

// rollOut is "kubectl rollout status".
func (k *kubelet) rollOut() {
	k.t.Helper()
	type statefulSet struct {
		Metadata struct{ Generation int }
		Spec     struct{ Replicas int }
		Status   struct{ ObservedGeneration, UpdatedReplicas, ReadyReplicas int }
	}
	k.until("all pods are up to date and ready", func() bool {
		s := list[statefulSet](k.namespace, "apps/v1", "statefulsets")[0]
		return s.Status.ObservedGeneration == s.Metadata.Generation && s.Status.UpdatedReplicas == s.Spec.Replicas &&
			s.Status.ReadyReplicas == s.Spec.Replicas && k.readyPods() == s.Spec.Replicas
	})
}

func (k *kubelet) readyPods() (n int) {
	for _, p := range k.pods {
		if p.isReady && p.hook == nil {
			n++
		}
	}
	return n
}

func (k *kubelet) start(o podObject) {
	name, ids := o.Metadata.Name, o.Spec.SecurityContext
	if k.Request("POST", k.path("v1", "pods/"+name+"/binding"), object{"target": object{"name": machine},
		"metadata": object{"name": name, "uid": o.Metadata.UID}}, nil) != nil {
		return // it was deleted meanwhile
	}
	if len(o.Spec.Containers) != 1 || ids.RunAsGroup != ids.RunAsUser || ids.FSGroup != ids.RunAsUser {
		k.t.Fatal("the test runs only one container, whose groups have the id of its user")
	}
	p := &pod{podObject: o, main: o.Spec.Containers[0], volumes: map[string]string{}}
	for _, v := range o.Spec.Volumes {
		p.volumes[v.Name] = filepath.Join(k.disks, o.Metadata.UID, v.Name)
		if claim := v.PersistentVolumeClaim; claim != nil {
			p.volumes[v.Name] = filepath.Join(k.disks, claim.ClaimName)
		}
		k.fill(p.volumes[v.Name], o, v)
	}
	s := spec{User: strconv.Itoa(ids.RunAsUser), Names: []string{o.Spec.Hostname},
		ReadOnly: p.main.SecurityContext.ReadOnlyRootFilesystem}
	s.Command, s.Env = k.commandAndVariables(p.main)
	for _, m := range p.main.VolumeMounts {
		s.Mounts = append(s.Mounts, mount{From: p.volumes[m.Name], To: m.MountPath, ReadOnly: m.ReadOnly})
	}
	p.container = create(k.t, s)
	k.net.connect(p.container)
	p.address = k.net.last.String()
	p.copyIn("/etc/hosts", fmt.Sprintf("127.0.0.1 localhost\n%s %s.%s.%s %[2]s\n", p.address, o.Spec.Hostname,
		o.Spec.Subdomain, k.domain()))
	p.copyIn("/etc/resolv.conf", fmt.Sprintf("search %s svc.cluster.local cluster.local\nnameserver %s\noptions ndots:5\n",
		k.domain(), hostIP))
	p.start()
	k.pods[name] = p
	k.report(p)
}

func (k *kubelet) report(p *pod) {
	must.Succeed(k.t, k.Request("PATCH", k.path("v1", "pods/"+p.Metadata.Name+"/status"), object{"status": object{
		"phase": "Running", "podIP": p.address, "podIPs": []object{{"ip": p.address}},
		"conditions": []object{{"type": "Ready", "status": map[bool]string{true: "True", false: "False"}[p.isReady],
			"lastTransitionTime": time.Now()}}}}, nil))
}

func (k *kubelet) probe(p *pod) {
	if !p.running() && !k.mayCrash {
		k.t.Fatalf("%s has ended", p.Metadata.Name)
	}
	if !p.started {
		if err := p.act(p.main.StartupProbe); err != nil {
			p.complaint = err.Error()
			return
		}
		p.started = true
	}
	must.Succeed(k.t, p.act(p.main.LivenessProbe))
	if ready := p.act(p.main.ReadinessProbe) == nil; ready != p.isReady {
		p.isReady = ready
		k.report(p)
	}
}

// terminate takes a pod's deletion one step further: the hook, SIGTERM, and the end.
func (k *kubelet) terminate(p *pod) {
	switch {
	case !p.running():
		if p.signalled && p.wait() != 0 {
			k.t.Errorf("%s has stopped with status %d", p.Metadata.Name, p.wait())
		}
		k.remove(p)
	case p.hook == nil:
		p.hook = make(chan error, 1)
		go func() { p.hook <- p.act(p.main.Lifecycle.PreStop) }()
	case len(p.hook) > 0:
		must.Succeed(k.t, <-p.hook, p.process.Process.Signal(syscall.SIGTERM))
		p.signalled = true
	}
}

// remove takes away a pod's address and its object.
func (k *kubelet) remove(p *pod) {
	k.net.disconnect(p.container)
	delete(k.pods, p.Metadata.Name)
	must.Succeed(k.t, k.Request("DELETE", k.path("v1", "pods/"+p.Metadata.Name+"?gracePeriodSeconds=0"), nil, nil))
}

// evict is what "kubectl drain" does to a pod.
func (k *kubelet) evict(name string) error {
	return k.Request("POST", k.path("v1", "pods/"+name+"/eviction"),
		object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}}, nil)
}

type (
	serviceObject struct {
		Metadata metadata
		Spec     struct{ Ports []portObject }
	}
	portObject struct {
		Name string
		Port int
	}
	endpointSlice struct {
		Metadata  metadata
		Ports     []portObject
		Endpoints []struct {
			Hostname   string
			Addresses  []netip.Addr
			Conditions struct{ Ready bool }
		}
	}
)

// publicName is the annotation that gives a Service's load balancer a name.
const publicName = "external-dns.alpha.kubernetes.io/hostname"

// publish derives names and routes from the ready endpoints. A Service's name leads straight to one of its pods.
func (k *kubelet) publish() {
	names, routes := map[string]netip.Addr{}, map[string]string{}
	services := list[serviceObject](k.namespace, "v1", "services")
	for _, slice := range list[endpointSlice](k.namespace, "discovery.k8s.io/v1", "endpointslices") {
		name := slice.Metadata.Labels["kubernetes.io/service-name"]
		i := slices.IndexFunc(services, func(s serviceObject) bool { return s.Metadata.Name == name })
		for _, e := range slice.Endpoints {
			if i < 0 || !e.Conditions.Ready {
				continue
			}
			names[name+"."+k.domain()] = e.Addresses[0]
			if e.Hostname != "" {
				names[e.Hostname+"."+name+"."+k.domain()] = e.Addresses[0]
			}
			if host := services[i].Metadata.Annotations[publicName]; host != "" {
				routes[fmt.Sprint(host, ":", services[i].Spec.Ports[0].Port)] = fmt.Sprint(e.Addresses[0], ":", slice.Ports[0].Port)
			}
		}
	}
	k.net.mu.Lock()
	defer k.net.mu.Unlock()
	maps.DeleteFunc(k.net.addresses, func(name string, _ netip.Addr) bool { return strings.HasSuffix(name, k.domain()) })
	maps.Copy(k.net.addresses, names)
	k.routes = routes
}

// dialFromOutside reaches only the load balancers.
func (k *kubelet) dialFromOutside(_ context.Context, _, to string) (net.Conn, error) {
	k.net.mu.Lock()
	route := k.routes[to]
	k.net.mu.Unlock()
	if route == "" {
		return nil, fmt.Errorf("no load balancer has the address %s", to)
	}
	return k.net.host.dial(route)
}
