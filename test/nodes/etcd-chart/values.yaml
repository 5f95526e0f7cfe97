# These values have the same names and meanings in Bitnami's chart.
replicaCount: 1
commonAnnotations: {}
preUpgradeJob:
  enabled: true
updateStrategy:
  type: RollingUpdate
service:
  type: ClusterIP
auth:
  rbac:
    # Generated if empty.
    rootPassword: ""

# These values exist only here, and ChartOptions in ../etcd-chart.ts describes them. The cluster chart ignores them
# because they are below `global`.
global:
  image: ""
  version: "3.6"
  tls: None
  isLogCompacted: false
