# Creates a cluster from a snapshot. The cluster that the snapshot was taken from is not affected.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: second
spec:
  replicas: 3
  bootstrap:
    restoreFrom:
      snapshotRef:
        # An EtcdLikeSnapshot in this namespace. "kubectl get els" lists them.
        name: nightly-1773111600
