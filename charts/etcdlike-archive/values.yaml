# -- Where the archive is kept: `s3://BUCKET/PREFIX`, `azure://ACCOUNT/CONTAINER/PREFIX`, `gs://BUCKET/PREFIX`, or an
# absolute path at which `volume` is mounted. Required. Give each cluster a location of its own.
location: ""
# -- For a `location` that is a path, the source of a volume that all control plane nodes share, such as
# `{nfs: {server: nas, path: /backups}}`.
volume: {}

s3:
  # -- Name of a Secret with the keys `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`. If empty, the credentials are
  # looked up as in the AWS CLI, which finds the node's instance role.
  credentialsSecret: ""
  # -- URL of the S3 server. If empty, AWS S3 is used.
  endpoint: ""
  # -- Region of the bucket. If empty, it is `us-east-1`.
  region: ""
  # -- Put the bucket's name in the URL's path, as most self-hosted servers need.
  pathStyle: false
  # -- Name of a Secret whose key `ca.crt` has the private CA of the S3 server.
  caSecret: ""

azure:
  # -- Name of a Secret with the key `AZURE_STORAGE_KEY`, or `AZURE_STORAGE_SAS_TOKEN`, or `AZURE_TENANT_ID`,
  # `AZURE_CLIENT_ID` and `AZURE_CLIENT_SECRET`. If empty, the workload identity of `serviceAccountName` is used, and
  # without that the node's managed identity.
  credentialsSecret: ""
  # -- URL of the account's Blob service. If empty, it is `https://ACCOUNT.blob.core.windows.net`.
  endpoint: ""
  # -- Name of a Secret whose key `ca.crt` has the private CA of the endpoint.
  caSecret: ""

gcs:
  # -- Name of a Secret whose key `credentials.json` has the JSON key of a service account. If empty, the metadata
  # server provides the node's service account.
  credentialsSecret: ""
  # -- URL of the service. If empty, it is `https://storage.googleapis.com`.
  endpoint: ""
  # -- Name of a Secret whose key `ca.crt` has the private CA of the endpoint.
  caSecret: ""

# -- An existing ServiceAccount for the Pods, for a workload identity that a webhook provides, such as Microsoft Entra
# Workload ID or IRSA. Prefer the node's identity: a token for this one cannot be renewed while the Kubernetes API is down.
serviceAccountName: ""

encryption:
  # -- The age public keys to which new files are encrypted, from `age-keygen`. Required, unless `encryption.allowUnencrypted` is set.
  recipients: []
  # -- Archive without `encryption.recipients`. Everyone who can read the location can then read all Secrets of the cluster.
  allowUnencrypted: false
  # -- Name of a Secret whose key `identity` has the age private key. Only the rehearsal mounts it, and `kubectl etcdlike` reads it.
  identitySecret: ""

# -- Compression of new files, `zstd` or `none`.
compression: zstd
# -- The recovery window. Older data is deleted.
window: 7d
# -- Time between base snapshots.
baseInterval: 24h
# -- More flags for `etcdlike archive run`, such as `--s3-sse=aws:kms`.
extraArgs: []
# -- More environment variables for the archivers and the rehearsal, such as `HTTPS_PROXY`, in the format of a Pod's `env`.
extraEnv: []

etcd:
  # -- Client URL of the member on the same node. `$(HOST_IP)` stands for the node's address.
  endpoint: https://127.0.0.1:2379
  # -- The member's data directory on the node.
  dataDir: /var/lib/etcd
  # -- The member's `--wal-dir` on the node, if it has one.
  walDir: ""
  # -- The CA certificate on the node. If empty, no file is mounted.
  caFile: /etc/kubernetes/pki/etcd/ca.crt
  # -- The client certificate on the node. If empty, no file is mounted.
  certFile: /etc/kubernetes/pki/etcd/healthcheck-client.crt
  # -- The client certificate's private key on the node. If empty, no file is mounted.
  keyFile: /etc/kubernetes/pki/etcd/healthcheck-client.key
  # -- Set this if root does not own these files. The containers then get the capability `DAC_OVERRIDE`. The mounts
  # stay read-only.
  isOwnedByOtherUser: false

scratch:
  # -- Limit of the `emptyDir` into which an archiver downloads a base snapshot. It must exceed the size of etcd's
  # database. The scheduler reserves this much of the node's ephemeral storage, and the kubelet evicts a Pod that uses more.
  sizeLimit: 3Gi
  # -- An existing directory on each node, preferably not on etcd's disk, which the archivers and the rehearsal use
  # instead of an `emptyDir`. The size limits then do not apply.
  hostPath: ""

# -- Resources of each archiver.
resources:
  requests: { cpu: 50m, memory: 128Mi }
  limits: { memory: 256Mi }

rehearsal:
  # -- Create a CronJob that restores the archive into scratch space, and compares its KV hash with etcd's.
  enabled: false
  # -- Schedule of the CronJob.
  schedule: "17 3 * * *"
  # -- Time after which a rehearsal counts as failed, including its wait for a node.
  deadlineSeconds: 3600
  # -- Limit of the rehearsal's `emptyDir`. It must exceed three times the size of etcd's database.
  scratchSizeLimit: 7Gi
  # -- Resources of the rehearsal.
  resources:
    requests: { cpu: 100m, memory: 256Mi }
    limits: { cpu: "1", memory: 1Gi }

image:
  # -- Repository of the member image, which has the `etcdlike` command.
  repository: etcdlike
  # -- Tag of the image. If empty, the chart's `appVersion` is used.
  tag: ""
  # -- Digest of the image (`sha256:...`). If set, it is used instead of `image.tag`.
  digest: ""
  # -- Pull policy of the image.
  pullPolicy: IfNotPresent
  # -- Names of the image pull Secrets.
  pullSecrets: []

# -- Selects the nodes that run etcd.
nodeSelector:
  node-role.kubernetes.io/control-plane: ""
# -- Tolerations of the Pods.
tolerations:
  - { key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule }
# -- Priority class of the archivers. The kubelet does not enforce `scratch.sizeLimit` for `system-node-critical` and
# `system-cluster-critical`, so these need `scratch.hostPath`.
priorityClassName: ""
# -- DNS policy of the Pods. `Default` uses the node's resolver, so that archiving does not depend on the cluster's DNS.
dnsPolicy: Default
# -- SELinux options of the Pods, for nodes whose policy keeps containers from reading etcd's files.
seLinuxOptions: {}
# -- More annotations for the Pods.
podAnnotations: {}

monitoring:
  # -- Port on each node at which the archiver serves `/metrics` and `/status`, without authentication.
  port: 2389
  # -- Listen on the node's address instead of 127.0.0.1. `monitoring.podMonitor.enabled` implies this.
  listenOnNodeAddress: false
  podMonitor:
    # -- Create a PodMonitor for the archivers. It needs the Prometheus Operator.
    enabled: false
    # -- Scrape interval.
    interval: 30s
    # -- More labels for the PodMonitor, such as those by which Prometheus selects it.
    labels: {}
  prometheusRule:
    # -- Create a PrometheusRule with the alerts. It needs the PodMonitor, and for the rehearsal's alert kube-state-metrics.
    enabled: false
    # -- More labels for the PrometheusRule, such as those by which Prometheus selects it.
    labels: {}
    # -- Base URL of the runbooks. The `runbook_url` annotation of each alert is this value followed by `/ALERT.md`.
    runbooks: charts/etcdlike-archive/runbooks
