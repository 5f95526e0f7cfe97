apiVersion: v2
name: application
description: A parent chart that uses its etcd dependency in the ways that the charts of APISIX and Milvus do.
version: 1.0.0
dependencies:
  - name: etcdlike-cluster
    alias: etcd
    version: "*"
    condition: etcd.enabled
