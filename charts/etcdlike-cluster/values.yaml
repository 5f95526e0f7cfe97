# -- Replaces `etcd` in the full name, RELEASE-etcd.
nameOverride: ""
# -- Replaces the full name.
fullnameOverride: ""
# -- Number of members. It must be odd, or 0 to stop all members.
replicaCount: 1
# -- Additional labels for the EtcdLikeCluster, the Secrets, the members' Pods and the other objects that the operator creates.
commonLabels: {}
# -- Annotations for the EtcdLikeCluster, the Secrets and the two Services.
commonAnnotations: {}
# -- Domain of the Kubernetes cluster. Parent charts read it to build addresses. The operator has its own setting.
clusterDomain: cluster.local

auth:
  rbac:
    # -- Whether clients must authenticate.
    create: true
    # -- An older name of `create`. Authentication is on if either is true.
    enabled: false
    # -- Password of root. If empty, a random one is generated at installation and kept on upgrades.
    rootPassword: ""
    # -- Name of a Secret with the password of root, instead of the Secret that the chart creates.
    existingSecret: ""
    # -- Key of the password in `existingSecret`. It must start with `etcd`, and defaults to `etcd-root-password`.
    existingSecretPasswordKey: ""
  token:
    # -- Whether `type` applies. If false, members issue simple tokens.
    enabled: true
    # -- Type of the auth tokens: `jwt` or `simple`.
    type: jwt
    privateKey:
      # -- Key of the private key in its Secret. It must start with `jwt`.
      filename: jwt-token.pem
      # -- Name of a Secret with the private key. If empty, an RSA key is generated at installation and kept on upgrades.
      existingSecret: ""
    # -- Signing algorithm of JWTs.
    signMethod: RS256
    # -- Lifetime of a JWT, as a whole number with the unit `s`, `m` or `h`.
    ttl: 10m
  client:
    # -- Whether members serve clients over TLS.
    secureTransport: false
    # -- Whether clients must present a certificate.
    enableAuthentication: false
    # -- Name of a Secret with the keys `tls.crt`, `tls.key` and `ca.crt`. If empty, the operator issues the certificates.
    existingSecret: ""

persistence:
  # -- Size of each member's PVC.
  size: 8Gi
  # -- StorageClass of the PVCs. Defaults to `global.storageClass`, `global.defaultStorageClass`, or the Kubernetes cluster's default.
  storageClass: ""
  # -- Access mode of the PVCs, as a list with `ReadWriteOnce` or `ReadWriteOncePod`.
  accessModes: [ReadWriteOnce]

service:
  # -- Type of the Service with the full name.
  type: ClusterIP
  ports:
    # -- Port of that Service. The older name `service.port` takes precedence.
    client: 2379
  # -- Annotations for that Service.
  annotations: {}
  # -- Additional labels for that Service.
  labels: {}
  headless:
    # -- Annotations for the headless Service.
    annotations: {}

networkPolicy:
  # -- Whether the operator's NetworkPolicy applies to the client port.
  enabled: true
  # -- Whether all clients may connect. If false, only Pods in the namespace with the label `FULLNAME-client: "true"` may.
  allowExternal: true

# -- `periodic` (if empty) or `revision`.
autoCompactionMode: ""
# -- History to keep: a duration such as `1h`, or a number of revisions. Empty or 0 turns automatic compaction off.
autoCompactionRetention: ""
# -- Log level of the members.
logLevel: ""
# -- Settings as a list of `name` and `value`. The supported names are `ETCD_QUOTA_BACKEND_BYTES`, `ETCD_MAX_REQUEST_BYTES`,
# `ETCD_SNAPSHOT_COUNT`, `ETCD_HEARTBEAT_INTERVAL`, `ETCD_ELECTION_TIMEOUT`, `ETCD_LOG_LEVEL`, `ETCD_AUTO_COMPACTION_MODE` and
# `ETCD_AUTO_COMPACTION_RETENTION`.
extraEnvVars: []

# -- Resource requests and limits of each member. If empty, the operator's defaults apply.
resources: {}
# -- Additional labels for the members' Pods.
podLabels: {}
# -- Annotations for the members' Pods.
podAnnotations: {}
# -- Node selector of the members' Pods.
nodeSelector: {}
# -- Tolerations of the members' Pods.
tolerations: []
# -- Affinity of the members' Pods.
affinity: {}
# -- PriorityClass of the members' Pods.
priorityClassName: ""
# -- Whether members must (`hard`) or should (`soft`) run on different nodes.
podAntiAffinityPreset: soft

# -- Fields of the EtcdLikeCluster's spec. They take precedence over what the other values set.
spec: {}
# -- Values that the chart neither applies nor rejects, such as `sidecars` or `extraEnvVars.ETCD_ENABLE_PPROF`. List here the
# keys that a parent chart keeps in this chart's section for its own use.
ignoredValues: []
# -- Whether rendering fails if the operator's CRDs are missing. Turn it off to render the chart without a Kubernetes cluster.
requireOperator: true
