# Runs the members on dedicated nodes, one in each zone. ../kubernetes/scheduling-and-storage.md has the commands
# that label and taint the nodes, and that create the priority class.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: dedicated
spec:
  replicas: 3
  template:
    # The label keeps the members on these nodes, and the taint keeps other Pods off them.
    nodeSelector:
      example.com/pool: etcd
    tolerations:
      - key: dedicated
        operator: Equal
        value: etcd
        effect: NoSchedule
    # Avoids nodes that the provider can take away.
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
            - matchExpressions:
                - key: example.com/spot
                  operator: DoesNotExist
    priorityClassName: etcd-critical
    resources:
      requests:
        cpu: 500m
        memory: 1Gi
      limits:
        memory: 1Gi
  spread:
    # A member stays Pending if it would make the spread uneven.
    mode: Required
    topologyKeys: [kubernetes.io/hostname, topology.kubernetes.io/zone]
