#!/bin/sh
set -e

# During an upgrade the old broker keeps running until postinstall restarts it.
case $1 in
remove | 0) ;;
*) exit 0 ;;
esac

if [ -d /run/systemd/system ]; then
  systemctl stop tidemark.service || true
fi
if command -v systemctl >/dev/null; then
  systemctl disable tidemark.service || true
fi

for link in /usr/bin/kafka-*; do
  case $(readlink "$link") in
  /usr/lib/tidemark/bin/*) rm -f "$link" ;;
  esac
done
