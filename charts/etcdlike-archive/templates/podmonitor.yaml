{{- if .Values.monitoring.podMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "archive.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "archive.labels" . | nindent 4 }}
    {{- with .Values.monitoring.podMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels: {{- include "archive.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      path: /metrics
      interval: {{ .Values.monitoring.podMonitor.interval }}
      relabelings:
        # etcd's alerts, which kube-prometheus-stack installs, take every job with "etcd" in its name for a cluster.
        - targetLabel: job
          replacement: elc-archiver
        - targetLabel: archive
          replacement: {{ include "archive.fullname" . }}
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
{{- end }}
