apiVersion: v2
name: etcd
description: The objects that a release of Bitnami's etcd chart has after a migration. It runs no Pod.
version: 1.0.0
