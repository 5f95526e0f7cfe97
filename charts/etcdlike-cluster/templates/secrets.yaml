{{- $full := include "etcdlike-cluster.fullname" . }}
{{- with .Values.auth }}
{{- if and (include "etcdlike-cluster.hasPassword" $) (not .rbac.existingSecret) }}
{{- $stored := include "etcdlike-cluster.stored" (list $ $full "etcd-root-password") }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $full }}
  namespace: {{ quote $.Release.Namespace }}
  {{- include "etcdlike-cluster.metadata" $ | nindent 2 }}
data:
  etcd-root-password: {{ include "etcdlike-cluster.text" .rbac.rootPassword | b64enc | default $stored | default (randAlphaNum 32 | b64enc) | quote }}
{{- end }}
{{- if and (include "etcdlike-cluster.hasJwt" $) (not .token.privateKey.existingSecret) }}
{{- $name := printf "%s-jwt-token" $full }}
{{- $stored := include "etcdlike-cluster.stored" (list $ $name .token.privateKey.filename) }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $name }}
  namespace: {{ quote $.Release.Namespace }}
  {{- include "etcdlike-cluster.metadata" $ | nindent 2 }}
data:
  {{ quote .token.privateKey.filename }}: {{ if $stored }}{{ quote $stored }}{{ else }}{{ genPrivateKey "rsa" | b64enc | quote }}{{ end }}
{{- end }}
{{- end }}
