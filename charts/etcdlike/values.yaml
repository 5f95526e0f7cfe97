# -- Replaces the chart name in the names of the objects that the chart creates.
nameOverride: ""
# -- Replaces the whole generated prefix (release name and chart name) in the names of the objects that the chart
# creates.
fullnameOverride: ""

image:
  # -- Repository of the operator image.
  repository: etcdlike-operator
  # -- Tag of the operator image. If empty, the chart's `appVersion` is used.
  tag: ""
  # -- Digest of the operator image (`sha256:...`). If set, it is used instead of `image.tag`.
  digest: ""
  # -- Pull policy of the operator image.
  pullPolicy: IfNotPresent
  # -- Names of the image pull Secrets for the operator image. Members use `spec.image.pullSecrets` of their cluster.
  pullSecrets: []

memberImage:
  # -- Repository of the member image for clusters that do not set `spec.image.repository`. The tag is the cluster's
  # `spec.version`.
  repository: etcdlike
  # -- Repositories, or parent paths of repositories, from which clusters may take their images. If empty, any image is
  # allowed. A user who chooses the image can read the Secrets that are mounted into its Pods.
  allowedRepositories: []

# -- Number of operator Pods, from 1 to 5. One is elected leader and the others are on standby.
replicaCount: 1

scope:
  # -- Namespaces in which the operator manages clusters. Its RBAC permissions, which include reading Secrets and
  # creating Pods, are limited to these namespaces. If empty, it manages all namespaces and gets a ClusterRole.
  namespaces: []

# -- Service accounts that snapshots and restores may use instead of a Secret to access object storage, with the workload
# identity of EKS, AKS or GKE. Any user who can create clusters and snapshots can then use the cloud roles of these
# accounts.
snapshotServiceAccounts: []

# -- Allow clusters to add containers, volumes, environment variables and a service account to their Pods with
# `spec.template.pod`. Any user who can create a cluster can then use every Secret and service account in its namespace.
allowPodTemplates: false

# -- User and group IDs of the operator, member and Job Pods. With `fixed` they run as 65532. With `platform` the IDs
# are left unset so that the platform assigns them, as OpenShift requires.
podIds: fixed

crds:
  # -- Install and upgrade the CRDs with the release.
  enabled: true
  # -- Keep the CRDs when the release is uninstalled. If false, `helm uninstall` deletes every cluster, waits until they
  # are gone, and then deletes the CRDs.
  keep: true

rbac:
  # -- Create the operator's RBAC roles and role bindings.
  create: true
  # -- Let the operator read the members' Nodes. Without that, it waits for a deleted node as long as for a cordoned one, and
  # restarts a member even if its node would not take the new Pod.
  readNodes: true

serviceAccount:
  # -- Create the operator's service account.
  create: true
  # -- Name of the operator's service account. If empty, the name is derived from the release name, or is `default` when
  # `serviceAccount.create` is false.
  name: ""
  # -- Annotations for the operator's service account.
  annotations: {}

# -- Number of clusters that the operator reconciles concurrently, from 1 to 64.
workers: 4

networkPolicy:
  # -- Create a NetworkPolicy that restricts access to the operator's health and metrics port (8080).
  enabled: true
  # -- Sources that may connect to the operator's port, in the format of a NetworkPolicy's `from` list. If empty, the
  # policy allows Pods in the operator's namespace and Pods in any namespace with the label
  # `app.kubernetes.io/name: prometheus`.
  from: []

# -- CPU and memory requests and limits of the operator container. Members use `spec.template.resources` of their
# cluster.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

# -- Node selector for the operator's Pods. Members use `spec.template.nodeSelector` of their cluster.
nodeSelector: {}
# -- Tolerations for the operator's Pods. Members use `spec.template.tolerations` of their cluster.
tolerations: []
# -- Affinity rules for the operator's Pods. Members use `spec.template.affinity` of their cluster.
affinity: {}
# -- Priority class of the operator's Pods. Members use `spec.template.priorityClassName` of their cluster.
priorityClassName: ""
# -- Additional labels for the operator's Pods.
podLabels: {}
# -- Additional annotations for the operator's Pods.
podAnnotations: {}

firstCluster:
  # -- Create an `EtcdLikeCluster` during `helm install`, unless one with that name exists. The cluster is not part of
  # the release, so `helm upgrade` does not change it, and `helm uninstall` keeps it unless `crds.keep` is false.
  enabled: false
  # -- Name of the cluster that `firstCluster.enabled` creates.
  name: first
  # -- Namespace of the cluster that `firstCluster.enabled` creates. If empty, the first entry of `scope.namespaces` is
  # used, or else the release's namespace.
  namespace: ""
  # -- Spec of the cluster that `firstCluster.enabled` creates. A member of a small cluster fits in 128Mi, even as a
  # limit. The default sets no memory limit, because the limit also caps the size of a sorted range response.
  spec:
    replicas: 3
    template:
      resources:
        requests:
          memory: 128Mi

monitoring:
  podMonitor:
    # -- Create PodMonitors that scrape the operator and the members of all its clusters. This requires the Prometheus
    # Operator CRDs.
    enabled: false
    # -- Additional labels for the PodMonitors, such as the label that the `podMonitorSelector` of your Prometheus
    # matches.
    labels: {}
    # -- Scrape interval of the PodMonitors.
    interval: 30s
  prometheusRule:
    # -- Create a PrometheusRule with the alerts. This requires the Prometheus Operator CRDs, and the alerts use the
    # metrics that `monitoring.podMonitor.enabled` collects.
    enabled: false
    # -- Additional labels for the PrometheusRule, such as the label that the `ruleSelector` of your Prometheus matches.
    labels: {}
    # -- Base URL of the runbooks. The `runbook_url` annotation of each alert is this value followed by
    # `/ALERT_NAME.md`.
    runbooks: charts/etcdlike/runbooks
  dashboard:
    # -- Create a ConfigMap with the Grafana dashboard.
    enabled: false
    # -- Labels for the dashboard ConfigMap. Grafana's sidecar uses them to discover the dashboard.
    labels:
      grafana_dashboard: "1"
    # -- Annotations for the dashboard ConfigMap, such as the one that selects a Grafana folder.
    annotations: {}

tests:
  # -- Image of the Pod that `helm test` runs. It must contain `node`. If empty, the operator image is used.
  image: ""
