{{- define "etcd.name" -}}
{{ .Release.Name }}-etcd
{{- end }}

{{- define "etcd.releaseLabels" -}}
app.kubernetes.io/name: etcd
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "etcd.selector" -}}
{{ include "etcd.releaseLabels" . }}
app.kubernetes.io/component: etcd
{{- end }}

{{- define "etcd.labels" -}}
{{ include "etcd.releaseLabels" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: etcd-{{ .Chart.Version }}
{{- end }}

{{/* Takes a list of the root context and the suffix of the object's name. */}}
{{- define "etcd.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ include "etcd.name" $root }}{{ last . }}
  labels:
    {{- include "etcd.labels" $root | nindent 4 }}
    app.kubernetes.io/component: etcd
  {{- with $root.Values.commonAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "etcd.clientScheme" -}}
{{ eq .Values.global.tls "OwnCa" | ternary "https" "http" }}
{{- end }}

{{- define "etcd.peerScheme" -}}
{{ eq .Values.global.tls "None" | ternary "http" "https" }}
{{- end }}

{{- define "etcd.serviceUrl" -}}
{{ include "etcd.clientScheme" . }}://{{ include "etcd.name" . }}.{{ .Release.Namespace }}.svc.cluster.local:2379
{{- end }}

{{- define "etcd.domain" -}}
{{ include "etcd.name" . }}-headless.{{ .Release.Namespace }}.svc.cluster.local
{{- end }}

{{/* The names of the StatefulSet's Pods, separated by spaces. */}}
{{- define "etcd.podNames" -}}
{{ range $i := until (int .Values.replicaCount) }}{{ if $i }} {{ end }}{{ include "etcd.name" $ }}-{{ $i }}{{ end }}
{{- end }}

{{/* With these variables, etcdctl logs in as root at the Service or at any host name. */}}
{{- define "etcd.etcdctlEnv" -}}
{{- $urls := list (include "etcd.serviceUrl" .) }}
{{- range include "etcd.podNames" . | splitList " " }}
{{- $urls = append $urls (printf "%s://%s.%s:2379" (include "etcd.clientScheme" $) . (include "etcd.domain" $)) }}
{{- end -}}
- { name: ENDPOINTS, value: {{ join "," $urls | quote }} }
- { name: CA_FILE, value: {{ eq .Values.global.tls "OwnCa" | ternary "/tls/ca.crt" "" | quote }} }
- name: ROOT_PASSWORD
  valueFrom:
    secretKeyRef: { name: {{ include "etcd.name" . }}, key: etcd-root-password }
{{- end }}

{{- define "etcd.etcdctlFunction" -}}
ctl() { etcdctl --user "root:$ROOT_PASSWORD" --endpoints "$ENDPOINTS" --dial-timeout=60s --command-timeout=60s ${CA_FILE:+--cacert "$CA_FILE"} "$@"; }
{{- end }}

{{- define "etcd.podSecurityContext" -}}
{ runAsUser: 1001, fsGroup: 1001, runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
{{- end }}

{{- define "etcd.containerSecurityContext" -}}
{ allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
{{- end }}
