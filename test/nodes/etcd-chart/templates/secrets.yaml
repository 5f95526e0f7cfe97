{{- /* An upgrade keeps the generated values by reading them from the live Secrets. */}}
{{- $name := include "etcd.name" . }}
{{- $password := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "etcd-root-password" "" | b64dec }}
{{- $key := lookup "v1" "Secret" .Release.Namespace (print $name "-jwt-token") | dig "data" "jwt-token.pem" "" | b64dec }}
apiVersion: v1
kind: Secret
{{ include "etcd.metadata" (list . "") }}
data:
  etcd-root-password: {{ or .Values.auth.rbac.rootPassword $password (randAlphaNum 16) | b64enc }}
---
apiVersion: v1
kind: Secret
{{ include "etcd.metadata" (list . "-jwt-token") }}
data:
  jwt-token.pem: {{ or $key (genPrivateKey "rsa") | b64enc }}
