#!/bin/sh
# The entrypoint of the image that replaces Bitnami's. As there, it gives a member that image's data directory and URLs,
# and the default command is run.sh. node/config/bitnami.ts reads the variable.
export ETCDLIKE_IMAGE=bitnami-entrypoint
case "$1" in
  "" | -*) exec /opt/etcdlike/image/bitnami-run.sh "$@" ;;
esac
exec /opt/etcdlike/image/entrypoint.sh "$@"
