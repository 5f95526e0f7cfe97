{{/* The name that Bitnami's chart would give to its objects. */}}
{{- define "etcdlike-cluster.fullname" -}}
{{- $name := .Values.nameOverride | default (eq .Chart.Name "etcdlike-cluster" | ternary "etcd" .Chart.Name) -}}
{{- $full := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $full | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of an EtcdLikeCluster has at most 43 characters. */}}
{{- define "etcdlike-cluster.clusterName" -}}
{{- $full := include "etcdlike-cluster.fullname" . -}}
{{- le (len $full) 43 | ternary $full (printf "%s-%s" (trunc 34 $full) (sha256sum $full | trunc 8)) -}}
{{- end -}}

{{- define "etcdlike-cluster.labels" -}}
app.kubernetes.io/name: etcdlike-cluster
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service | quote }}
{{- end -}}

{{/* Takes the root context, a Secret's name and a key. Gives the value in base64, or nothing. */}}
{{- define "etcdlike-cluster.stored" -}}
{{- $root := index . 0 -}}
{{- lookup "v1" "Secret" $root.Release.Namespace (index . 1) | dig "data" (index . 2) "" -}}
{{- end -}}

{{/* Gives "true" if there is a Secret with the password of root. The operator needs it to turn authentication off, too. */}}
{{- define "etcdlike-cluster.hasPassword" -}}
{{- $rbac := .Values.auth.rbac -}}
{{- $stored := include "etcdlike-cluster.stored" (list . (include "etcdlike-cluster.fullname" .) "etcd-root-password") -}}
{{- if or $rbac.create $rbac.enabled $rbac.existingSecret $stored }}true{{ end -}}
{{- end -}}

{{- define "etcdlike-cluster.hasJwt" -}}
{{- with .Values.auth }}{{ if and (or .rbac.create .rbac.enabled) .token.enabled (eq .token.type "jwt") }}true{{ end }}{{ end -}}
{{- end -}}

{{/* Helm reads YAML numbers as floats, and would print a million as 1e+06. */}}
{{- define "etcdlike-cluster.text" -}}
{{- if kindIs "float64" . }}{{ int64 . }}{{ else if . }}{{ . }}{{ end -}}
{{- end -}}
