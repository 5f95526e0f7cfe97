# An archive and nightly snapshots in Azure Blob Storage, with Microsoft Entra Workload ID instead of a Secret.
#
# Create an identity that trusts the ServiceAccount and may use the container, and allow the ServiceAccount:
#
#   az aks update --resource-group GROUP --name CLUSTER --enable-oidc-issuer --enable-workload-identity
#   az identity create --resource-group GROUP --name etcdlike-backups
#   az identity federated-credential create --resource-group GROUP --identity-name etcdlike-backups --name kubernetes \
#     --issuer "$(az aks show --resource-group GROUP --name CLUSTER --query oidcIssuerProfile.issuerUrl --output tsv)" \
#     --subject system:serviceaccount:NAMESPACE:etcdlike-backups --audiences api://AzureADTokenExchange
#   az role assignment create --role "Storage Blob Data Contributor" --assignee CLIENT_ID \
#     --scope "$(az storage account show --name examplebackups --query id --output tsv)/blobServices/default/containers/backups"
#   helm upgrade RELEASE charts/etcdlike --namespace OPERATOR_NAMESPACE --reuse-values \
#     --set 'snapshotServiceAccounts={etcdlike-backups}'
apiVersion: v1
kind: ServiceAccount
metadata:
  name: etcdlike-backups
  annotations:
    # The clientId that "az identity create" prints. The operator adds the label azure.workload.identity/use to the Pods.
    azure.workload.identity/client-id: 00000000-0000-0000-0000-000000000000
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
        azure:
          account: examplebackups
          container: backups
          serviceAccountName: etcdlike-backups
  # After a disaster, applying this file again restores the last archived write.
  bootstrap:
    restoreFrom:
      ifNoBackup: StartEmpty
      archive:
        azure:
          account: examplebackups
          container: backups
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
      azure:
        account: examplebackups
        container: backups
        serviceAccountName: etcdlike-backups
  retention:
    keepLast: 14
