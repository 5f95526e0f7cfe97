# An archive and nightly snapshots in Amazon S3, with EKS Pod Identity instead of a Secret.
#
# Create an IAM policy with the permissions in docs/operations/object-storage.md. Then bind a role with that policy to
# the ServiceAccount, and allow the ServiceAccount:
#
#   eksctl create addon --cluster CLUSTER --name eks-pod-identity-agent
#   eksctl create podidentityassociation --cluster CLUSTER --namespace NAMESPACE \
#     --service-account-name etcdlike-backups --permission-policy-arns POLICY_ARN
#   helm upgrade RELEASE charts/etcdlike --namespace OPERATOR_NAMESPACE --reuse-values \
#     --set 'snapshotServiceAccounts={etcdlike-backups}'
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcdlike-backups
  # With IRSA instead of Pod Identity, add the annotation eks.amazonaws.com/role-arn.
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
        s3:
          bucket: example-backups
          region: eu-central-1
          serviceAccountName: etcdlike-backups
  # After a disaster, applying this file again restores the last archived write.
  bootstrap:
    restoreFrom:
      ifNoBackup: StartEmpty
      archive:
        s3:
          bucket: example-backups
          region: eu-central-1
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
      s3:
        bucket: example-backups
        region: eu-central-1
        serviceAccountName: etcdlike-backups
  retention:
    keepLast: 14
