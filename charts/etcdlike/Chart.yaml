apiVersion: v2
name: etcdlike
description: Kubernetes operator for etcdlike, an etcd-compatible distributed key-value store.
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.29.0-0"
keywords: [etcd, database, operator]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/category: database
