#!/bin/bash
# build-image.sh DIRECTORY builds the guest: Debian with systemd, Docker, Podman and the programs of a Kubernetes node.
# It writes the files kernel, key (for SSH) and, last of all, disk. It needs root.
set -euo pipefail
umask 022
out=${1:?usage: build-image.sh DIRECTORY}
root=$out/root

inside() { unshare -m -p -f --mount-proc="$root/proc" chroot "$root" env DEBIAN_FRONTEND=noninteractive LC_ALL=C "$@"; }

install_programs() {
	unshare -m debootstrap --variant=minbase trixie "$root"
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d" # no service may start on the host
	cp /etc/hosts /etc/resolv.conf "$root/etc/"
	inside env INITRD=No apt-get install -y -o Dpkg::Options::=--force-unsafe-io --no-install-recommends \
		linux-image-cloud-amd64 systemd-sysv dbus udev openssh-server sudo curl ca-certificates \
		iproute2 iptables nftables conntrack procps e2fsprogs jq kcat dnsmasq apparmor busybox-static \
		docker.io docker-cli docker-compose containerd containernetworking-plugins podman python3-confluent-kafka
	inside apt-get distclean # apt reads its lists slowly under emulation
	rm "$root/usr/sbin/policy-rc.d"

	micromamba create -y -q -p "$out/conda" --override-channels -c conda-forge kubernetes-node=1.34 coredns
	cp "$out"/conda/bin/{coredns,kubelet,kube-proxy} "$root/usr/local/bin/"
	python3 -m venv "$out/venv"
	"$out/venv/bin/pip" install -q --python-version 3.13 --only-binary :all: --no-compile \
		--target "$root/usr/local/lib/python3.13/dist-packages" 'testcontainers==4.*' packaging
	inside python3 -m compileall -q /usr/local/lib/python3.13 || true # this only saves time later
}

# The addresses are those of QEMU's user network. The guest is its own DNS server, and knows no outside name.
configure_network() {
	ssh-keygen -q -t ed25519 -N '' -f "$out/key"
	cp "$out/key.pub" "$root/etc/ssh/authorized_keys"
	echo AuthorizedKeysFile /etc/ssh/authorized_keys >"$root/etc/ssh/sshd_config.d/test.conf"
	echo guest >"$root/etc/hostname"
	printf '127.0.0.1 localhost\n::1 localhost\n127.0.1.1 guest\n' >"$root/etc/hosts"
	echo nameserver 10.0.2.15 >"$root/etc/resolv.conf"
	printf 'no-resolv\nno-hosts\naddress=/#/\nbind-dynamic\nlisten-address=10.0.2.15\n' >"$root/etc/dnsmasq.d/closed.conf"
	printf '[Match]\nName=eth0\n[Network]\nAddress=10.0.2.15/24\nGateway=10.0.2.2\n' >"$root/etc/systemd/network/eth0.network"
	inside systemctl enable systemd-networkd
}

shorten_boot() {
	local etc=$root/etc/systemd name
	inside systemctl disable docker.service containerd apt-daily{,-upgrade}.timer
	mkdir -p "$etc"/system{-generators,/systemd-udev-trigger.service.d}
	for name in getty.target {tmp,dev-hugepages,dev-mqueue,sys-kernel-{debug,tracing}}.mount \
		{apparmor,ldconfig,e2scrub_reap,modprobe@,kmod-static-nodes}.service \
		systemd-{hwdb-update,journal-catalog-update,sysusers,logind,binfmt,modules-load,network-generator}.service \
		systemd-{firstboot,random-seed,udev-load-credentials,tmpfiles-setup-dev{,-early}}.service \
		netavark-{dhcp-proxy,firewalld-reload}.service podman{,-restart,-auto-update,-clean-transient}.service; do
		ln -sf /dev/null "$etc/system/$name"
	done
	for name in "$root"/usr/lib/systemd/system-generators/*; do
		[[ $name == *fstab* ]] || ln -sf /dev/null "$etc/system-generators/${name##*/}"
	done
	printf '[Service]\nExecStart=\nExecStart=udevadm trigger -c add -s virtio -s net -s block\n' \
		>"$etc/system/systemd-udev-trigger.service.d/few.conf"
	: >"$root/etc/fstab"
}

# The emulator would take long to decompress the kernel. zstd fails on the bytes that follow the compressed data.
unpack_kernel() {
	local offset
	offset=$(LC_ALL=C grep -abo -m1 $'\x28\xb5\x2f\xfd' "$root"/boot/vmlinuz-* | cut -d: -f1 | sed -n 1p)
	tail -c "+$((offset + 1))" "$root"/boot/vmlinuz-* | zstd -dq >"$out/kernel" 2>/dev/null || [ -s "$out/kernel" ]
}

remove_work_files() { rm -rf --one-file-system "$root" "$out"/{conda,venv,disk.partial}; }

mkdir -p "$out"
remove_work_files
rm -f "$out"/key{,.pub}
install_programs
configure_network
shorten_boot
unpack_kernel
mke2fs -q -F -t ext4 -d "$root" "$out/disk.partial" 12G
mv "$out/disk.partial" "$out/disk"
remove_work_files
