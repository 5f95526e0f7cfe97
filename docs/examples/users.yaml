# A role and a user for the cluster "example", which needs spec.auth.enabled.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeRole
metadata:
  name: orders
spec:
  clusterRef:
    name: example
  # Each permission has a prefix, one key, or a range that excludes its end.
  permissions:
    - access: ReadWrite
      prefix: /orders/
    - access: Read
      key: /flags
    - access: Read
      range:
        from: /prices/a
        to: /prices/m
---
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeUser
metadata:
  # The operator generates a password, and stores it in the Secret shop-login.
  name: shop
spec:
  clusterRef:
    name: example
  roles: [orders]
