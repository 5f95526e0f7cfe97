{{/*
Parent charts such as APISIX's call this helper of Bitnami's library chart common, with this chart's context. Helpers are
global, and the definition in the shortest path wins. This file is deep so that it never replaces another chart's definition.
*/}}
{{- define "common.names.fullname" }}{{ include "etcdlike-cluster.fullname" . }}{{ end -}}
