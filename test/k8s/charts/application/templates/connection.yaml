{{- $etcd := .Values.etcd }}
{{- $suffix := printf "%s.svc.%v:%v" .Release.Namespace $etcd.clusterDomain $etcd.service.port }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-connection
data:
  # APISIX connects to the Service, and Milvus to the host name of each member. Neither sets the cluster domain.
  service: {{ .Release.Name }}-etcd.{{ $suffix }}
  members: "{{ range until (int $etcd.replicaCount) }}{{ $.Release.Name }}-etcd-{{ . }}.{{ $.Release.Name }}-etcd-headless.{{ $suffix }} {{ end }}"
  {{- if $etcd.auth.rbac.create }}
  # APISIX gets the name of the Secret from a helper that Bitnami's chart brings with it.
  passwordSecret: {{ include "common.names.fullname" .Subcharts.etcd }}
  passwordKey: etcd-root-password
  {{- end }}
