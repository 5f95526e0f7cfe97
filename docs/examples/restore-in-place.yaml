# Returns the cluster "example" to a snapshot. This stops all members, and discards every later write.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeRestore
metadata:
  name: back-to-nightly
spec:
  clusterRef:
    name: example
  # Repeat the cluster's name to confirm the loss of those writes.
  consent: example
  snapshotRef:
    # An EtcdLikeSnapshot in this namespace. "kubectl get els" lists them.
    name: nightly-1773111600
