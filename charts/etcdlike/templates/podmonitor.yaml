{{- if .Values.monitoring.podMonitor.enabled }}
# Scrapes the operator. The namespace and cluster labels of its metrics identify the cluster that a metric describes.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "etcdlike.operatorName" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "etcdlike.labels" . | nindent 4 }}
    {{- with .Values.monitoring.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "etcdlike.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      honorLabels: true
      interval: {{ .Values.monitoring.podMonitor.interval }}
      relabelings:
        # etcd's alerts, which kube-prometheus-stack installs, take every job with "etcd" in its name for a cluster.
        - targetLabel: job
          replacement: elc-operator
---
# Scrapes the members of all clusters that the operator manages.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "etcdlike.fullname" . }}-members
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "etcdlike.labels" . | nindent 4 }}
    {{- with .Values.monitoring.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  namespaceSelector:
    {{- if .Values.scope.namespaces }}
    matchNames: {{- toYaml .Values.scope.namespaces | nindent 6 }}
    {{- else }}
    any: true
    {{- end }}
  selector:
    matchLabels:
      app.kubernetes.io/name: etcdlike
      app.kubernetes.io/managed-by: etcdlike-operator
    matchExpressions:
      - key: etcdlike.io/member
        operator: Exists
      # Excludes clusters whose spec.monitoring.scrape selects another method.
      - key: etcdlike.io/scrape
        operator: NotIn
        values: ["false"]
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: {{ .Values.monitoring.podMonitor.interval }}
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_label_etcdlike_io_cluster]
          targetLabel: cluster
        # etcd's alerts would count a new member as a failed voter while its Pod still pulls the image.
        - action: drop
          sourceLabels: [__meta_kubernetes_pod_phase]
          regex: Pending
      metricRelabelings:
        # The operator expects these errors: from a learner, while a membership change has to wait, and before
        # authentication is enabled. etcd's alerts judge each method separately, and would report 100% failures.
        - action: drop
          sourceLabels: [__name__, grpc_method, grpc_code]
          regex: grpc_server_handled_total;((MemberList|MemberPromote|Authenticate);FailedPrecondition|(MemberAdd|MemberRemove);Unavailable)
{{- end }}
