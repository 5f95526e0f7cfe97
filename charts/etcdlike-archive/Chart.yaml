apiVersion: v2
name: etcdlike-archive
description: Point-in-time recovery for the etcd of a kubeadm control plane, which stays unchanged.
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.29.0-0"
keywords: [etcd, backup, kubeadm]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/category: database
