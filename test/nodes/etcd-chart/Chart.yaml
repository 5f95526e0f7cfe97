apiVersion: v2
name: etcd
description: >-
  An etcd cluster for the takeover tests. It has the object names, the labels and the pre-upgrade hook that
  the operator meets in a release of Bitnami's chart.
# The operator reads the major version from the label helm.sh/chart.
version: 12.0.0
