{{- if .Values.monitoring.dashboard.enabled }}
# Grafana's sidecar loads dashboards from ConfigMaps with this label.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "etcdlike.fullname" . }}-dashboard
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "etcdlike.labels" . | nindent 4 }}
    {{- toYaml .Values.monitoring.dashboard.labels | nindent 4 }}
  {{- with .Values.monitoring.dashboard.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  etcdlike.json: {{ .Files.Get "files/dashboard.json" | toJson }}
{{- end }}
