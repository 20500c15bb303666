#!/bin/sh
# The deb and the rpm share their scripts. In $1, dpkg passes a word and rpm passes the number of versions that will
# be installed when this step is over.
set -e

getent group tidemark >/dev/null || groupadd --system tidemark
getent passwd tidemark >/dev/null ||
  useradd --system --gid tidemark --home-dir /var/lib/tidemark --no-create-home --shell /usr/sbin/nologin tidemark

# dpkg gives postinstall the same arguments for an upgrade and for an installation after a removal.
case $1 in
install | 1) mkdir -p /run && : >/run/tidemark.installing ;;
esac
