//go:build dist && linux

package guest

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"tidemark/test/harness/kube"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/repo"
)

// kubernetes is a cluster whose only node is the guest. The control plane, Helm and kubectl run on the host, where they
// are much faster.
type kubernetes struct {
	node *machine
	home string // has the kubeconfig, and links to the programs and to dist
}

func TestKubernetes(t *testing.T) {
	k := startKubernetes(t)
	step(t, "install", k.install)
	step(t, "rolling_update", k.rollingUpdate)
	step(t, "deleted_pods", k.deletedPods)
	step(t, "all_pods_deleted", k.allPodsDeleted)
	step(t, "all_pods_killed", k.allPodsKilled)
	step(t, "uninstall", k.uninstall)
}

const (
	repository = "registry.example.org/tidemark"
	kubectl    = "kubectl -n kafka "
	volume     = `apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-%d}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /volumes/%[1]d}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/os, operator: Exists}]}]}}`
)

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{boot(t, "dist/tidemark-image.tar"), t.TempDir()}
	plane, port := kube.Start(t), proc.FreePorts(t, 1)[0]
	proc.Start(t, "kube-scheduler", kube.Program(t, "kube-scheduler"), "--kubeconfig="+plane.Config,
		"--leader-elect=false", "--secure-port=0")
	for name, target := range map[string]string{"kubeconfig": plane.Config, "dist": repo.Path("dist"),
		"helm": kube.Program(t, "helm"), "kubectl": kube.Program(t, "kubectl")} {
		must.Succeed(t, os.Symlink(target, k.home+"/"+name))
	}
	run(t, k.node.ssh("-O", "forward", "-R", plane.Address+":"+plane.Address,
		"-L", fmt.Sprintf("127.0.0.1:%d:127.0.0.1:%[1]d", port))...)
	k.node.copy(t, plane.Config, "/etc/kubeconfig")
	k.node.copy(t, "testdata/join-kubernetes.sh", "join-kubernetes.sh")
	manifests := k.run(t, "helm template dist/tidemark-chart.tgz --set image.repository="+repository)
	image := regexp.MustCompile(repository + `:[^"]+`).FindString(manifests)
	k.node.run(t, fmt.Sprint("bash join-kubernetes.sh ", port, " ", image))
	for n := range 4 {
		k.run(t, fmt.Sprintf("kubectl create --validate=false -f - <<<'"+volume+"'", n))
	}
	k.await(t, "kubectl wait --for=condition=Ready node/localhost")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(k.try(kubectl + "get pods,endpointslices,events -o wide; " +
				kubectl + "logs --prefix --tail 60 -l tidemark/nodes"))
			t.Log(k.node.try("journalctl --unit kube-proxy --lines 40 --no-hostname; iptables-save | grep tidemark"))
		}
	})
	return k
}

// try runs shell commands on the host, without the settings of its user.
func (k *kubernetes) try(script string) (string, error) {
	return try("env", "-i", "-C", k.home, "HOME="+k.home, "KUBECONFIG=kubeconfig", "PATH="+k.home+":/usr/bin:/bin",
		"bash", "-ec", script)
}

func (k *kubernetes) run(t *testing.T, script string) string {
	t.Helper()
	out, err := k.try(script)
	must.Succeed(t, err)
	return out
}

func (k *kubernetes) await(t *testing.T, script string) {
	t.Helper()
	await(t, func() error {
		_, err := k.try(script)
		return err
	})
}

// pods returns a field of each pod.
func (k *kubernetes) pods(t *testing.T, field string) string {
	t.Helper()
	return k.run(t, kubectl+"get pods -o 'jsonpath={.items[*]"+field+"}'")
}

func (k *kubernetes) tool(t *testing.T, name, args string) string {
	t.Helper()
	return k.run(t, kubectl+"exec tidemark-0 -- "+name+" --bootstrap-server tidemark:9092 "+args)
}

// awaitReady waits for three ready pods, none of which has crashed or failed its liveness probe.
func (k *kubernetes) awaitReady(t *testing.T) {
	t.Helper()
	k.await(t, "test $("+kubectl+"get pods | grep -cE '1/1 +Running') = 3")
	equal(t, "restarts", k.pods(t, "..restartCount"), "0 0 0")
}

func (k *kubernetes) startLoad(t *testing.T) *load {
	return k.node.startLoad(t, "tidemark.kafka.svc:9092", "orders", clusterRate)
}

func (k *kubernetes) install(t *testing.T) {
	_, args, _ := strings.Cut(example(t, "kubernetes.md", "helm install"), "helm install")
	k.run(t, "helm install --timeout 15m --set antiAffinity=preferred"+args)
	k.awaitReady(t)
	contains(t, k.run(t, example(t, "kubernetes.md", "--create --topic orders")), "Created topic orders.")
	k.tool(t, "kafka-topics", "--alter --topic orders --partitions 3")
	k.startLoad(t).finish(t)
	contains(t, k.tool(t, "kafka-topics", "--describe --topic orders"), "ReplicationFactor: 3", "min.insync.replicas=2")
	k.await(t, kubectl+"exec tidemark-0 -- tidemark why") // it fails if it finds a problem
}

func (k *kubernetes) rollingUpdate(t *testing.T) {
	l, before := k.startLoad(t), k.pods(t, ".status.podIP")
	values := example(t, "kubernetes.md", "configSecret:") +
		"antiAffinity: preferred\nimage: {repository: " + repository + "}"
	must.Succeed(t, os.WriteFile(k.home+"/values.yaml", []byte(values), 0o644))
	k.run(t, kubectl+"create secret generic tidemark-settings --from-literal=delegation.token.secret.key=test")
	watch := proc.Start(t, "watch", "env", "-i", "HOME="+k.home, k.home+"/kubectl", "--kubeconfig="+k.home+"/kubeconfig",
		"-n", "kafka", "get", "statefulset", "--watch")
	k.run(t, strings.TrimSpace(example(t, "kubernetes.md", "helm upgrade"))+" --timeout 15m")
	k.awaitReplaced(t, before)
	if log := watch.Log(); !strings.Contains(log, "2/3") || regexp.MustCompile(`[01]/3`).MatchString(log) {
		t.Errorf("want one pod down at a time:\n%s", log)
	}
	l.finish(t)
	contains(t, k.tool(t, "kafka-configs", "--describe --all --broker 0"), " num.partitions=6 ")
}

// awaitReplaced expects that no pod has one of the old addresses.
func (k *kubernetes) awaitReplaced(t *testing.T, old string) {
	t.Helper()
	k.awaitReady(t)
	for address := range strings.FieldsSeq(k.pods(t, ".status.podIP")) {
		if slices.Contains(strings.Fields(old), address) {
			t.Errorf("a pod still has the address %s", address)
		}
	}
}

var leaderID = regexp.MustCompile(`LeaderId:\s+(\d)`)

// The pod of the active controller is killed and cannot be scheduled. Meanwhile, a second pod is deleted with its
// volume. The preStop hook must keep that one running until the first is back in sync.
func (k *kubernetes) deletedPods(t *testing.T) {
	l := k.startLoad(t)
	first := "tidemark-" + leaderID.FindStringSubmatch(k.tool(t, "kafka-metadata-quorum", "describe --status"))[1]
	second := "tidemark-1"
	if first == second {
		second = "tidemark-2"
	}
	k.run(t, "kubectl cordon localhost")
	k.kill(t, first)
	l.awaitProgress(t)
	claim := kubectl + "get -o jsonpath={.spec.volumeName} pvc data-" + second
	oldVolume := k.run(t, claim)
	replace := strings.ReplaceAll(example(t, "kubernetes.md", "delete pvc data-tidemark-1"), "tidemark-1", second)
	k.run(t, strings.TrimSpace(replace)+" --wait=false")
	for range 3 {
		l.awaitProgress(t)
	}
	contains(t, k.run(t, kubectl+"get pod "+second), "1/1", "Terminating")
	k.run(t, "kubectl uncordon localhost")
	k.awaitReady(t)
	if k.run(t, claim) == oldVolume {
		t.Errorf("%s still has its old volume", second)
	}
	l.finish(t)
}

// kill deletes pods without a shutdown. It freezes the brokers first, because the kubelet always begins with SIGTERM.
func (k *kubernetes) kill(t *testing.T, pods ...string) {
	for _, pod := range pods {
		k.run(t, kubectl+"exec "+pod+" -- sh -c 'kill -STOP $(pidof tidemark)'")
	}
	k.run(t, kubectl+"delete --grace-period=1 pod "+strings.Join(pods, " "))
}

// The preStop hooks of all pods run at the same time.
func (k *kubernetes) allPodsDeleted(t *testing.T) {
	l, before := k.startLoad(t), k.pods(t, ".status.podIP")
	k.run(t, example(t, "kubernetes.md", "delete pod -l"))
	k.awaitReplaced(t, before)
	l.finish(t)
}

// All pods start while DNS still returns their old addresses.
func (k *kubernetes) allPodsKilled(t *testing.T) {
	l, before := k.startLoad(t), k.pods(t, ".status.podIP")
	k.kill(t, "tidemark-0", "tidemark-1", "tidemark-2")
	k.awaitReplaced(t, before)
	l.finish(t)
}

func (k *kubernetes) uninstall(t *testing.T) {
	k.run(t, "helm uninstall tidemark --namespace kafka")
	k.await(t, `test -z "$(`+kubectl+`get pods -o name)"`)
	equal(t, "claims", k.run(t, kubectl+"get pvc -o 'jsonpath={..phase}'"), "Bound Bound Bound")
	equal(t, "shutdown markers, including that of the replaced volume",
		k.node.run(t, "find /volumes -name .kafka_cleanshutdown | wc -l"), "4")
}
