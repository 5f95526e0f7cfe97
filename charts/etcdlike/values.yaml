# -- Replaces the chart's name in the names of objects.
nameOverride: ""
# -- Replaces the whole name of objects.
fullnameOverride: ""

image:
  # -- Image of the operator.
  repository: etcdlike-operator
  # -- Tag of the image; the chart's appVersion when empty.
  tag: ""
  # -- Takes the place of the tag: sha256:...
  digest: ""
  # -- When nodes pull the image.
  pullPolicy: IfNotPresent
  # -- Secrets that open the registry, as a list of names.
  pullSecrets: []

memberImage:
  # -- Image of members whose cluster names none; its tag is the cluster's version.
  repository: etcdlike
  # -- Clusters may name images of or below these repositories alone; any when empty. Whoever chooses the image reads the
  # Secrets that its Pods are given.
  allowedRepositories: []

# -- Operators that run; one of them leads, the others stand by.
replicaCount: 1

scope:
  # -- Namespaces whose clusters the operator looks after. Its token then reads Secrets and makes Pods there alone; when
  # empty, in every namespace.
  namespaces: []

# -- Service accounts that snapshots may name in the place of a Secret, for the role that the platform gives them in an
# object store. Whoever may create clusters and snapshots has these roles then.
snapshotServiceAccounts: []

# -- Let clusters add containers, volumes, variables and a service account to their Pods by spec.template.pod. Whoever may
# create a cluster then reaches every Secret and service account of its namespace.
allowPodTemplates: false

# -- User and group ids that Pods name: fixed for 65532, platform for none, as OpenShift wants it.
podIds: fixed

crds:
  # -- Install and upgrade the custom resource definitions.
  enabled: true
  # -- Keep them when the release is uninstalled: deleting them deletes every cluster. An uninstall waits for that.
  keep: true

rbac:
  # -- Create the roles and bindings.
  create: true

serviceAccount:
  # -- Create the service account.
  create: true
  # -- Its name; made from the release when empty.
  name: ""
  # -- Its annotations.
  annotations: {}

# -- Clusters worked on at a time.
workers: 4

networkPolicy:
  # -- Limit who reaches the operator's port, which serves health and metrics.
  enabled: true
  # -- Who does, as under from in a NetworkPolicy. When empty: Pods of its namespace, and Prometheus by its usual label.
  from: []

# -- Resources of the operator.
resources:
  requests:
    cpu: 50m
    memory: 128Mi
  limits:
    memory: 512Mi

# -- Labels a node needs.
nodeSelector: {}
# -- Taints the operator stands.
tolerations: []
# -- Affinity of the operator.
affinity: {}
# -- Priority class of the operator.
priorityClassName: ""
# -- Further labels of the operator's Pods.
podLabels: {}
# -- Further annotations of the operator's Pods.
podAnnotations: {}

firstCluster:
  # -- Make a cluster at `helm install`, unless it is there already. Afterwards it is yours: upgrades and uninstall leave it.
  enabled: false
  # -- Its name.
  name: first
  # -- Its namespace; the first of scope.namespaces, or the release's, when empty.
  namespace: ""
  # -- Its spec. A member of a small cluster fits 128Mi, also as a limit. None is set, since it bounds the largest answer, too.
  spec:
    replicas: 3
    template:
      resources:
        requests:
          memory: 128Mi

# These need the custom resources of the Prometheus operator in the cluster.
monitoring:
  podMonitor:
    # -- Have the operator and the members of all its clusters scraped.
    enabled: false
    # -- Further labels, such as the one that your Prometheus selects by.
    labels: {}
    # -- How often.
    interval: 30s
  prometheusRule:
    # -- Install the alerts; they need what podMonitor scrapes.
    enabled: false
    # -- Further labels, such as the one that your Prometheus selects by.
    labels: {}
    # -- Where the runbooks are: an alert's runbook_url is this, a slash, its name and .md.
    runbooks: charts/etcdlike/runbooks
  dashboard:
    # -- Install the Grafana dashboard as a ConfigMap.
    enabled: false
    # -- Labels by which Grafana's sidecar finds it.
    labels:
      grafana_dashboard: "1"
    # -- Its annotations, such as the one that names a folder.
    annotations: {}

tests:
  # -- Image of the Pod that `helm test` runs; the operator's own when empty.
  image: ""
