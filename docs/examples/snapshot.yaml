# Takes one snapshot of the cluster "example", and stores it on a new PVC.
# A PVC can be lost together with the Kubernetes cluster, so prefer a bucket in production.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 8Gi
---
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeSnapshot
metadata:
  name: first
spec:
  clusterRef:
    name: example
  destination:
    pvc:
      claimName: backups
