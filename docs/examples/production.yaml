# A cluster with TLS, authentication, reserved resources, automatic maintenance and hourly backups.
# ../operations/production.md explains the choices. Before you apply this file, set your bucket in both places below, and run:
#   kubectl create secret generic backup-keys --from-literal=AWS_ACCESS_KEY_ID=... --from-literal=AWS_SECRET_ACCESS_KEY=...
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: production
spec:
  replicas: 3
  spread:
    # Every node needs both labels. If your nodes have no zones, remove the second.
    mode: Required
    topologyKeys: [kubernetes.io/hostname, topology.kubernetes.io/zone]
  storage:
    # The database's quota is derived from this size. Add storageClassName unless the default class has fast SSDs.
    size: 20Gi
    # The PVCs stay if the cluster is deleted.
    reclaimPolicy: Retain
  template:
    resources:
      requests:
        cpu: 500m
        memory: 1Gi
      # There is no CPU limit, because throttling delays heartbeats.
      limits:
        memory: 1Gi
  tls:
    client:
      # The operator issues and renews the certificates. Mutual would also require client certificates.
      mode: Server
  auth:
    # Root's password is in the Secret production-root-login. users.yaml shows how to add a user for an application.
    enabled: true
  access:
    # A NetworkPolicy admits only clients in this namespace.
    from: OwnNamespace
  options:
    # Remove this if a client compacts the history, as kube-apiserver does.
    autoCompaction:
      retention: 1h
  maintenance:
    defrag:
      freeSpaceAbove: 1Gi
  bootstrap:
    # After a disaster, applying this file again restores the newest snapshot. On the first day, the cluster starts empty.
    restoreFrom:
      ifNoBackup: StartEmpty
      latest:
        # The destination of the schedule below.
        s3:
          bucket: backups
          endpoint: https://minio.example:9000
          forcePathStyle: true
          credentialsSecretRef:
            name: backup-keys
---
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeSnapshotSchedule
metadata:
  name: production-hourly
spec:
  clusterRef:
    name: production
  # A restore can lose an hour of writes. To lose only seconds, add spec.backup from archive.yaml to the cluster,
  # and give its restoreFrom that destination as "archive", in place of "latest".
  schedule: "0 * * * *"
  template:
    compression: Zstd
    destination:
      s3:
        bucket: backups
        # For AWS S3, replace endpoint and forcePathStyle with region.
        endpoint: https://minio.example:9000
        forcePathStyle: true
        credentialsSecretRef:
          name: backup-keys
  retention:
    keepLast: 72
