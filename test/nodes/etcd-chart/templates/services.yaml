apiVersion: v1
kind: Service
{{ include "etcd.metadata" (list . "") }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "etcd.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
---
apiVersion: v1
kind: Service
{{ include "etcd.metadata" (list . "-headless") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "etcd.selector" . | nindent 4 }}
  ports:
    - { name: client, port: 2379, targetPort: client }
    - { name: peer, port: 2380, targetPort: peer }
