#!/bin/sh
# Stands at the path of Bitnami's run.sh. The member itself reads that image's variables.
exec etcd "$@"
