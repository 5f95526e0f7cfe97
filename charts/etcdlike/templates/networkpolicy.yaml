{{- /* After `helm upgrade --reuse-values`, values that the earlier chart lacked are missing, so they need defaults here. */}}
{{- $policy := .Values.networkPolicy | default dict }}
{{- if dig "enabled" true $policy }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "etcdlike.operatorName" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcdlike.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "etcdlike.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: http
          protocol: TCP
      from:
        {{- with $policy.from }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        - podSelector: {}
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              app.kubernetes.io/name: prometheus
        {{- end }}
{{- end }}
