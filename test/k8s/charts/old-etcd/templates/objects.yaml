{{- define "metadata" -}}
metadata:
  name: {{ .root.Release.Name }}-etcd{{ .suffix }}
  annotations: {{ .root.Values.commonAnnotations | default dict | toJson }}
{{- end }}
apiVersion: v1
kind: Secret
{{ include "metadata" (dict "root" . "suffix" "") }}
type: Opaque
data: { etcd-root-password: {{ b64enc "the old password" }} }
---
apiVersion: v1
kind: Secret
{{ include "metadata" (dict "root" . "suffix" "-jwt-token") }}
type: Opaque
data: { jwt-token.pem: {{ b64enc "the old key" }} }
---
apiVersion: v1
kind: Service
{{ include "metadata" (dict "root" . "suffix" "") }}
spec:
  type: {{ .Values.AsMap | dig "service" "type" "ClusterIP" }}
  ports: [{ name: client, port: 2379 }]
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "metadata" (dict "root" . "suffix" "") }}
spec:
  replicas: 0
  serviceName: {{ .Release.Name }}-etcd-headless
  selector: { matchLabels: { app: etcd } }
  template:
    metadata: { labels: { app: etcd } }
    spec: { containers: [{ name: etcd, image: etcd }] }
