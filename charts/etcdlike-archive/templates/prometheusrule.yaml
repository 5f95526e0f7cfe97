{{- if .Values.monitoring.prometheusRule.enabled }}
{{- $name := include "archive.fullname" . }}
{{- $file := .Files.Get "files/rules.yaml" | fromYaml }}
{{- $folder := .Values.monitoring.prometheusRule.runbooks | trimSuffix "/" }}
{{- /* Each release reports its own archivers and its own CronJob. */}}
{{- $archivers := printf "${1}{namespace=%q, archive=%q}" .Release.Namespace $name }}
{{- $cronJob := printf "${1}{namespace=%q, cronjob=\"%s-rehearsal\"}" .Release.Namespace $name }}
{{- range $file.groups }}
{{- range .rules }}
{{- $expr := regexReplaceAll "\\b(etcdlike_archive_\\w+|up)\\b" .expr $archivers }}
{{- $_ := set . "expr" (regexReplaceAll "\\b(kube_cronjob_\\w+)" $expr $cronJob) }}
{{- $_ := set .annotations "runbook_url" (printf "%s/%s.md" $folder .alert) }}
{{- $_ := set .labels "namespace" $.Release.Namespace }}
{{- $_ := set .labels "archive" $name }}
{{- end }}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "archive.labels" . | nindent 4 }}
    {{- with .Values.monitoring.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- toYaml $file | nindent 2 }}
{{- end }}
