{{/* A CronJob's name has at most 52 characters, of which its suffix takes 10. */}}
{{- define "archive.fullname" -}}
{{- if contains .Chart.Name .Release.Name }}
{{- .Release.Name | trunc 42 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name .Chart.Name | trunc 42 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "archive.releaseLabels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "archive.selectorLabels" -}}
{{ include "archive.releaseLabels" . }}
app.kubernetes.io/component: archiver
{{- end }}

{{- define "archive.labels" -}}
{{ include "archive.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: etcdlike
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{/* The key of the values that belong to the location. For a path, those of S3 are accepted. */}}
{{- define "archive.service" -}}
{{- if hasPrefix "azure://" .Values.location }}azure{{ else if hasPrefix "gs://" .Values.location }}gcs{{ else }}s3{{ end }}
{{- end }}

{{/* Azure's webhook adds a token only to labelled Pods. */}}
{{- define "archive.identityLabels" -}}
{{- if and (eq (include "archive.service" .) "azure") .Values.serviceAccountName (not .Values.azure.credentialsSecret) -}}
azure.workload.identity/use: "true"
{{- end }}
{{- end }}

{{/* The flags with which a command reaches the storage, separated by spaces. */}}
{{- define "archive.storageFlags" -}}
{{- $flags := list }}
{{- $service := include "archive.service" . }}
{{- with (get .Values $service).endpoint }}{{ $flags = append $flags (printf "--%s-endpoint=%s" $service .) }}{{ end }}
{{- with .Values.s3.region }}{{ $flags = append $flags (print "--s3-region=" .) }}{{ end }}
{{- if .Values.s3.pathStyle }}{{ $flags = append $flags "--s3-path-style" }}{{ end }}
{{- join " " $flags }}
{{- end }}

{{/* The nodes' TLS files by the name of their flag, as JSON. Each is mounted alone, because their directory has the CA's key. */}}
{{- define "archive.tlsFiles" -}}
{{- $files := dict }}
{{- with .Values.etcd }}
{{- range $flag, $path := dict "cacert" .caFile "cert" .certFile "key" .keyFile }}
{{- if $path }}{{ $_ := set $files $flag $path }}{{ end }}
{{- end }}
{{- end }}
{{- toJson $files }}
{{- end }}
