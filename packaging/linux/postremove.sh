#!/bin/sh
# The data and the user who owns it always stay, even after a purge.
set -e

case $1 in
remove | 0)
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
  fi
  echo "The data in /var/lib/tidemark and the user tidemark were kept."
  ;;
esac
