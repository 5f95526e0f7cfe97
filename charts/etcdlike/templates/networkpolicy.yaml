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
    # The ports are numbers, because OpenShift's network plugin reads a named port as all ports. 4143 and 15008 are the
    # tunnels of Linkerd and of Istio in ambient mode.
    - ports:
        {{- range list 8080 4143 15008 }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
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
