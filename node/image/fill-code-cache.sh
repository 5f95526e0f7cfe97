#!/bin/sh
# Fills V8's code cache while an image is built, for the user ID in $1, with which the cache's directory name ends. On
# another CPU type, or as another user, the member compiles its code at every start.
set -e
# The member loads its code, and then exits, because a file cannot be its data directory.
etcdlike --data-dir /dev/null 2>&1 | grep -q '"level":"fatal"'
cd /opt/etcdlike/node_modules/.cache/etcdlike
if [ "$1" != 0 ]; then for folder in *-0; do mv "$folder" "${folder%-0}-$1"; done; fi
chmod -R a+rX ..
