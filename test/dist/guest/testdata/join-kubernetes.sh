#!/bin/bash
# join-kubernetes.sh PORT IMAGE makes the guest a node of the cluster in /etc/kubeconfig, with its kubelet on PORT, and
# imports Tidemark's image under the name IMAGE. The node is called localhost, where the API server finds the port.
set -euo pipefail
[ "$HOSTNAME" = guest ] || { echo "this script reconfigures the machine, so it runs only in the guest" >&2 && exit 1; }
port=$1 image=$2 gateway=10.244.0.1

start() { systemd-run --quiet --unit "$1" --setenv GOGC=400 "$@"; }

mkdir -p /etc/cni/net.d /volumes/{0,1,2,3}/lost+found
cat >/etc/cni/net.d/10-pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}]}
END
cat >/etc/containerd/config.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
cni.bin_dir = "/usr/lib/cni"
containerd.runtimes.runc = {runtime_type = "io.containerd.runc.v2", options = {SystemdCgroup = true}}
END
cat >/etc/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 127.0.0.1
port: $port
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: systemd
clusterDNS: [$gateway]
clusterDomain: cluster.local
END
# Responses are cached for 30 seconds, as in many clusters.
cat >/etc/Corefile <<END
.:53 {
  bind $gateway
  kubernetes cluster.local in-addr.arpa {
    kubeconfig /etc/kubeconfig test
    ttl 30
  }
  forward . 10.0.2.15
  cache 30
}
END

modprobe -a br_netfilter nf_conntrack # kube-proxy sets the sysctls of conntrack, maybe before the kubelet has loaded it
sysctl -qw net.ipv4.ip_forward=1
ip link add cni0 address 02:00:00:00:00:01 type bridge
ip address add $gateway/24 dev cni0
ip link set cni0 up
printf 'nameserver %s\nsearch cluster.local\n' $gateway >/etc/resolv.conf

# Like Kubernetes' own pause image, this one only reaps orphans.
tar -cf layer.tar -C /usr/bin busybox tini-static
cat >config.json <<END
{"os": "linux", "architecture": "amd64", "config": {"Entrypoint": ["/tini-static", "/busybox", "sleep", "inf"]},
  "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -c-64)"]}}
END
echo '[{"Config": "config.json", "RepoTags": ["localhost/pause:1"], "Layers": ["layer.tar"]}]' >manifest.json
tar -cf pause.tar manifest.json config.json layer.tar

systemctl mask --now docker.socket # the kubelet's statistics would start Docker
systemctl start containerd
ctr -n k8s.io images import pause.tar
ctr -n k8s.io images import dist/tidemark-image.tar
ctr -n k8s.io images tag docker.io/library/tidemark:latest "$image"

node=(--kubeconfig=/etc/kubeconfig --hostname-override=localhost)
start kubelet "${node[@]}" --config=/etc/kubelet.yaml --node-ip=10.0.2.15 --housekeeping-interval=60s
start kube-proxy "${node[@]}" --cluster-cidr=10.244.0.0/24
start coredns -conf /etc/Corefile
