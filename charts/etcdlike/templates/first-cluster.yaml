{{- with .Values.firstCluster }}
{{- if .enabled }}
{{- $namespace := .namespace | default (first $.Values.scope.namespaces) | default $.Release.Namespace }}
{{- $isThere := false }}
{{- if $.Capabilities.APIVersions.Has "etcdlike.io/v1alpha1/EtcdLikeCluster" }}
{{- $isThere = not (empty (lookup "etcdlike.io/v1alpha1" "EtcdLikeCluster" $namespace .name)) }}
{{- end }}
{{- if not $isThere }}
# This is a hook, so that it is created after the CRDs and is not part of the release: neither an upgrade nor an uninstall
# touches it. The delete policy replaces Helm's default, which would delete an existing cluster and recreate it.
apiVersion: etcdlike.io/v1alpha1
kind: EtcdLikeCluster
metadata:
  name: {{ .name }}
  namespace: {{ $namespace }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-delete-policy: hook-failed
spec: {{- toYaml .spec | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
