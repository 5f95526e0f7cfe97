{{- include "etcdlike-cluster.checkValues" . -}}
{{- include "etcdlike-cluster.checkCluster" . -}}
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: {{ include "etcdlike-cluster.clusterName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "etcdlike-cluster.labels" . | nindent 4 }}
spec: {{- mergeOverwrite (include "etcdlike-cluster.spec" . | fromYaml) .Values.spec | toYaml | nindent 2 }}
