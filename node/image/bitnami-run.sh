#!/bin/sh
# Stands at the path of Bitnami's run.sh. With this variable, the member applies all of that image's rules.
export ETCDLIKE_IMAGE=bitnami
exec etcd "$@"
