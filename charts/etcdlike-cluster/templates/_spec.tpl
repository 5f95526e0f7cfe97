{{/* The supported names of extraEnvVars, and what each sets. */}}
{{- define "etcdlike-cluster.variables" -}}
ETCD_QUOTA_BACKEND_BYTES: quotaBackendBytes
ETCD_MAX_REQUEST_BYTES: maxRequestBytes
ETCD_SNAPSHOT_COUNT: snapshotCount
ETCD_HEARTBEAT_INTERVAL: heartbeatIntervalMs
ETCD_ELECTION_TIMEOUT: electionTimeoutMs
ETCD_LOG_LEVEL: logLevel
ETCD_AUTO_COMPACTION_MODE: mode
ETCD_AUTO_COMPACTION_RETENTION: retention
{{- end -}}

{{- define "etcdlike-cluster.options" -}}
{{- $fields := include "etcdlike-cluster.variables" . | fromYaml -}}
{{- $set := dict "logLevel" .Values.logLevel "mode" .Values.autoCompactionMode "retention" .Values.autoCompactionRetention -}}
{{- range .Values.extraEnvVars -}}
{{- if not (has (printf "extraEnvVars.%s" .name) $.Values.ignoredValues) }}{{ $_ := set $set (get $fields .name) .value }}{{ end -}}
{{- end -}}
{{- range $field, $value := omit $set "logLevel" "mode" "retention" }}
{{ $field }}: {{ include "etcdlike-cluster.text" $value | int64 }}
{{- end }}
{{- with $set.logLevel }}
logLevel: {{ quote . }}
{{- end }}
{{- $retention := include "etcdlike-cluster.text" $set.retention }}
{{- if not (has $retention (list "" "0")) }}
autoCompaction:
  mode: {{ $set.mode | default "periodic" | quote }}
  retention: {{ quote $retention }}
{{- end }}
{{- end -}}

{{/* The spec of the EtcdLikeCluster, before the value `spec` is merged into it. */}}
{{- define "etcdlike-cluster.spec" -}}
{{- $full := include "etcdlike-cluster.fullname" . -}}
{{- $global := .Values.global | default dict -}}
replicas: {{ int .Values.replicaCount }}
{{- with $global.imagePullSecrets }}
image:
  pullSecrets:
    {{- range . }}
    - {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
    {{- end }}
{{- end }}
storage:
  size: {{ quote .Values.persistence.size }}
  accessMode: {{ first .Values.persistence.accessModes }}
  {{- with .Values.persistence.storageClass | default $global.storageClass | default $global.defaultStorageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
{{- $template := dict }}
{{- range $field, $value := merge (dict "labels" (merge dict (.Values.podLabels | default dict) .Values.commonLabels) "annotations" .Values.podAnnotations) (pick .Values "resources" "nodeSelector" "tolerations" "affinity" "priorityClassName") }}
{{- if $value }}{{ $_ := set $template $field $value }}{{ end }}
{{- end }}
template: {{ toJson $template }}
{{- if eq .Values.podAntiAffinityPreset "hard" }}
spread: { mode: Required, topologyKeys: [kubernetes.io/hostname] }
{{- end }}
{{- with .Values.commonLabels }}
objectLabels: {{ toJson . }}
{{- end }}
services:
  aliases:
    {{- with .Values.service }}
    - name: {{ quote $full }}
      type: {{ quote .type }}
      port: {{ .port | default .ports.client | int }}
      labels: {{ .labels | default dict | toJson }}
      annotations: {{ merge dict (.annotations | default dict) $.Values.commonAnnotations | toJson }}
    - name: {{ printf "%s-headless" $full | trunc 63 | trimSuffix "-" | quote }}
      ordinals: { prefix: {{ quote $full }} }
      annotations: {{ merge dict (.headless.annotations | default dict) $.Values.commonAnnotations | toJson }}
    {{- end }}
access:
  {{- if not .Values.networkPolicy.enabled }}
  from: Unmanaged
  {{- else if .Values.networkPolicy.allowExternal }}
  from: Anywhere
  {{- else }}
  from: Listed
  peers:
    - podSelector: { matchLabels: { {{ printf "%s-client" $full | quote }}: "true" } }
  {{- end }}
{{- with .Values.auth }}
{{- if include "etcdlike-cluster.hasPassword" $ }}
auth:
  enabled: {{ not (not (or .rbac.create .rbac.enabled)) }}
  credentialsSecretRef:
    name: {{ .rbac.existingSecret | default $full | quote }}
    passwordKey: {{ and .rbac.existingSecret .rbac.existingSecretPasswordKey | default "etcd-root-password" | quote }}
  {{- if include "etcdlike-cluster.hasJwt" $ }}
  jwt:
    secretName: {{ .token.privateKey.existingSecret | default (printf "%s-jwt-token" $full) | quote }}
    key: {{ quote .token.privateKey.filename }}
    signMethod: {{ quote .token.signMethod }}
    ttlSeconds: {{ mul (regexFind "[0-9]+" .token.ttl) (get (dict "s" 1 "m" 60 "h" 3600) (trunc -1 .token.ttl)) }}
  {{- end }}
{{- end }}
{{- if .client.secureTransport }}
tls:
  client:
    mode: {{ if .client.enableAuthentication }}Mutual{{ else }}Server{{ end }}
    {{- with .client.existingSecret }}
    source: Secret
    secretName: {{ quote . }}
    {{- end }}
{{- end }}
{{- end }}
options: {{ include "etcdlike-cluster.options" . | fromYaml | toJson }}
{{- end -}}
