{{- if .Values.monitoring.prometheusRule.enabled }}
{{- $file := .Files.Get "files/rules.yaml" | fromYaml }}
{{- $folder := .Values.monitoring.prometheusRule.runbooks | trimSuffix "/" }}
{{- /* Each release reports its own operator. A generated Pod name keeps at most 58 characters of its prefix. */}}
{{- $metric := "etcdlike_operator_watch_silence_seconds" }}
{{- $pods := printf "%s-" (include "etcdlike.operatorName" .) | trunc 58 }}
{{- $own := printf "%s{namespace=%q, pod=~\"%s.+\"}" $metric .Release.Namespace $pods }}
{{- range $file.groups }}
{{- range .rules }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s.md" $folder .alert) }}
{{- if eq .alert "EtcdlikeOperatorDown" }}
{{- $_ := set . "expr" (replace $metric $own .expr) }}
{{- $_ := set .labels "namespace" $.Release.Namespace }}
{{- $_ := set .labels "deployment" (include "etcdlike.operatorName" $) }}
{{- end }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "etcdlike.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "etcdlike.labels" . | nindent 4 }}
    {{- with .Values.monitoring.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- toYaml $file | nindent 2 }}
{{- end }}
