#!/bin/sh
# Stands at the path of Bitnami's healthcheck.sh.
exec etcdlike healthcheck
