{{/* The name that Bitnami's chart would give to its objects. */}}
{{- define "etcdlike-cluster.fullname" -}}
{{- $name := .Values.nameOverride | default (eq .Chart.Name "etcdlike-cluster" | ternary "etcd" .Chart.Name) -}}
{{- $release := regexReplaceAll "-?\\.[-.]*" .Release.Name "-" -}}
{{- $full := contains $name $release | ternary $release (printf "%s-%s" $release $name) -}}
{{- .Values.fullnameOverride | default $full | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of an EtcdLikeCluster has at most 43 characters. */}}
{{- define "etcdlike-cluster.clusterName" -}}
{{- $full := include "etcdlike-cluster.fullname" . -}}
{{- le (len $full) 43 | ternary $full (printf "%s-%s" (trunc 34 $full) (sha256sum $full | trunc 8)) -}}
{{- end -}}

{{/* The labels and annotations of the chart's own objects. */}}
{{- define "etcdlike-cluster.metadata" -}}
{{- $values := include "etcdlike-cluster.values" . | fromJson -}}
labels: {{ merge (dict "app.kubernetes.io/managed-by" .Release.Service) $values.commonLabels (dict "app.kubernetes.io/name" "etcdlike-cluster" "app.kubernetes.io/instance" .Release.Name) | toJson }}
annotations: {{ toJson $values.commonAnnotations }}
{{- end -}}

{{/* Returns the values as JSON, after rendering those that Bitnami's chart treats as templates. Each may also be a string of YAML. */}}
{{- define "etcdlike-cluster.values" -}}
{{- $all := toJson .Values | fromJson -}}
{{- range $key := list "commonLabels" "commonAnnotations" }}{{ if or (has $key $all.ignoredValues) (not (get $all $key)) }}{{ $_ := set $all $key dict }}{{ end }}{{ end -}}
{{- $places := list (list $all "commonLabels" "commonAnnotations" "podLabels" "podAnnotations" "affinity" "nodeSelector" "tolerations" "resources" "extraEnvVars") (list $all.service "labels" "annotations") (list $all.service.headless "annotations") (list $all.auth.client "existingSecret") -}}
{{- range $place := $places }}{{ range $key := rest $place -}}
{{- $value := get (first $place) $key -}}
{{- /* Annotations may hold another program's templates, such as Vault Agent's. */ -}}
{{- $isForeign := and (has $key (list "podAnnotations" "annotations")) (not (regexMatch "\\.(Release|Values|Chart|Capabilities)\\b|\\{\\{-? *(include |tpl |[`\\\\])" (toJson $value))) -}}
{{- if or (and (contains "{{" (toJson $value)) (not $isForeign)) (and (kindIs "string" $value) (contains ":" $value)) -}}
{{- $parsed := tpl (kindIs "string" $value | ternary $value (toYaml $value)) $ | nindent 2 | print "value:" | fromYaml -}}
{{- if $parsed.Error }}{{ fail (printf "%s is not valid YAML after its templates are rendered: %s" $key $parsed.Error) }}{{ end -}}
{{- $_ := set (first $place) $key ($parsed.value | default dict) -}}
{{- end -}}
{{- end }}{{ end -}}
{{- toJson $all -}}
{{- end -}}

{{/* Takes the root context, a Secret's name and a key. Returns the value in base64, or nothing. */}}
{{- define "etcdlike-cluster.stored" -}}
{{- $root := index . 0 -}}
{{- lookup "v1" "Secret" $root.Release.Namespace (index . 1) | dig "data" (index . 2) "" -}}
{{- end -}}

{{/* Returns "true" if there is a Secret with the password of root. The operator needs it to turn authentication off, too. */}}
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
