apiVersion: v2
name: etcdlike-cluster
description: One etcdlike cluster, as a replacement for a dependency on Bitnami's etcd chart. Requires the etcdlike operator.
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.29.0-0"
keywords: [etcd, database]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/category: database
