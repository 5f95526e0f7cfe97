# An archive and nightly snapshots in Google Cloud Storage, with Workload Identity Federation for GKE instead of a Secret.
#
# Autopilot has workload identity already. On other clusters, turn it on for the cluster and for each node pool:
#
#   gcloud container clusters update CLUSTER --workload-pool=PROJECT_ID.svc.id.goog
#   gcloud container node-pools update POOL --cluster=CLUSTER --workload-metadata=GKE_METADATA
#
# Grant the ServiceAccount access to the bucket, for which it needs no annotation, and allow it:
#
#   gcloud storage buckets add-iam-policy-binding gs://example-backups --role=roles/storage.objectUser \
#     --member=principal://iam.googleapis.com/projects/PROJECT_NUMBER/locations/global/workloadIdentityPools/PROJECT_ID.svc.id.goog/subject/ns/NAMESPACE/sa/etcdlike-backups
#   helm upgrade RELEASE charts/etcdlike --namespace OPERATOR_NAMESPACE --reuse-values \
#     --set 'snapshotServiceAccounts={etcdlike-backups}'
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcdlike-backups
---
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: example
spec:
  replicas: 3
  backup:
    continuous:
      destination:
        gcs:
          bucket: example-backups
          serviceAccountName: etcdlike-backups
  # After a disaster, applying this file again restores the last archived write.
  bootstrap:
    restoreFrom:
      ifNoBackup: StartEmpty
      archive:
        gcs:
          bucket: example-backups
          serviceAccountName: etcdlike-backups
---
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeSnapshotSchedule
metadata:
  name: nightly
spec:
  clusterRef:
    name: example
  schedule: "30 3 * * *"
  template:
    destination:
      gcs:
        bucket: example-backups
        serviceAccountName: etcdlike-backups
  retention:
    keepLast: 14
