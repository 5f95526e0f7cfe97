{{- $root := set (omit . "Values") "Values" (include "etcdlike-cluster.values" . | fromJson) -}}
{{- include "etcdlike-cluster.checkValues" $root -}}
{{- $spec := mergeOverwrite (include "etcdlike-cluster.spec" $root | fromYaml) .Values.spec -}}
{{- $hash := dict "etcdlike.io/chart-hash" (list $spec $root.Values.commonLabels $root.Values.commonAnnotations | toJson | sha256sum | trunc 16) -}}
{{- $metadata := merge (dict "annotations" $hash) (include "etcdlike-cluster.metadata" . | fromYaml) -}}
{{- include "etcdlike-cluster.checkCluster" (merge (dict "Wanted" (dict "metadata" $metadata "spec" $spec)) $root) -}}
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: {{ include "etcdlike-cluster.clusterName" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  {{- toYaml $metadata | nindent 2 }}
spec: {{- toYaml $spec | nindent 2 }}
