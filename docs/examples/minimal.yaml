# A cluster with the default settings. Pods in its namespace connect to http://example-client:2379,
# without TLS or a password.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: example
spec:
  # Three members tolerate the loss of one. Each gets a Pod, and a PVC of the default storage class.
  replicas: 3
