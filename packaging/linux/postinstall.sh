#!/bin/sh
set -e

case $1 in
abort-*) exit 0 ;;
esac

# The data directory is not one of the package's files, so no package manager ever removes it.
[ -e /var/lib/tidemark ] || install -d -m 0750 -o tidemark -g tidemark /var/lib/tidemark

# Confluent's packages own the names without ".sh". Taking only the free ones lets both be installed.
for tool in /usr/lib/tidemark/bin/*; do
  link=/usr/bin/${tool##*/}
  [ -e "$link" ] || [ -L "$link" ] || ln -s "$tool" "$link"
done

# A service that fails to start must not leave the package half installed.
control() {
  [ -d /run/systemd/system ] || return 0
  systemctl daemon-reload || true
  if [ -x /usr/sbin/policy-rc.d ]; then
    /usr/sbin/policy-rc.d tidemark.service "$1" || [ $? -ne 101 ] || return 0
  fi
  systemctl "$1" tidemark.service || echo "tidemark did not start; see: systemctl status tidemark" >&2
}

# 2384 is 9092 in hexadecimal, and 0A is the state LISTEN.
port_is_taken() {
  grep -qsE ':2384 [0:]+ 0A ' /proc/net/tcp /proc/net/tcp6
}

if [ ! -e /run/tidemark.installing ]; then
  control try-restart
elif port_is_taken; then
  # If the service were enabled, an empty broker could take the port from Kafka at the next boot.
  echo "Port 9092 is in use, so tidemark was not started. When you are ready: systemctl enable --now tidemark"
elif command -v systemctl >/dev/null; then
  systemctl enable tidemark.service || true
  control start
fi
rm -f /run/tidemark.installing
