#!/bin/sh
# The entrypoint of the member image. etcd's image has none, so a command written for it begins with a program:
# `etcd --name m1`, `/usr/local/bin/etcd`, `etcdctl get a`, `sh -c ...`. Anything else is the arguments of etcdlike.
case "$1" in
  "" | -*) ;;
  *) if command -v "$1" >/dev/null; then exec "$@"; fi ;;
esac
exec etcdlike "$@"
