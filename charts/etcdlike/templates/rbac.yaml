{{- if .Values.rbac.create }}
{{- $name := include "etcdlike.operatorName" . }}
{{- $roleName := include "etcdlike.withNamespace" (dict "name" $name "root" .) }}
{{- $definitions := include "etcdlike.withNamespace" (dict "name" (printf "%s-definitions" $name) "root" .) }}
{{- $labels := include "etcdlike.labels" . }}
{{- $subject := printf "- kind: ServiceAccount\n  name: %s\n  namespace: %s" (include "etcdlike.serviceAccountName" .) .Release.Namespace }}
{{- if .Values.scope.namespaces }}
{{- range .Values.scope.namespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $roleName }}
  namespace: {{ . }}
  labels: {{- $labels | nindent 4 }}
rules: {{- include "etcdlike.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $roleName }}
  namespace: {{ . }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $roleName }}
subjects: {{- $subject | nindent 2 }}
{{- end }}
{{- else }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $roleName }}
  labels: {{- $labels | nindent 4 }}
rules: {{- include "etcdlike.rules" $ | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $roleName }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $roleName }}
subjects: {{- $subject | nindent 2 }}
{{- end }}
---
# The operator reads the CRDs, because it leaves all clusters alone while one of them is too old.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $definitions }}
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - etcdlikeclusters.etcdlike.io
      - etcdlikedefrags.etcdlike.io
      - etcdlikemembers.etcdlike.io
      - etcdlikesnapshots.etcdlike.io
      - etcdlikesnapshotschedules.etcdlike.io
      - etcdlikerestores.etcdlike.io
      - etcdlikeusers.etcdlike.io
      - etcdlikeroles.etcdlike.io
    verbs: [get]
  {{- /* `helm upgrade --reuse-values` from an earlier release leaves the value unset. */}}
  {{- if ne (toString .Values.rbac.readNodes) "false" }}
  # The members' Nodes show whether a node is cordoned or gone, and which zone it is in.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get]
  {{- end }}
  {{- with .Values.scope.namespaces }}
  # When one of these namespaces is deleted, the operator removes its finalizers before it loses its Role there.
  - apiGroups: [""]
    resources: [namespaces]
    resourceNames: {{- toYaml . | nindent 6 }}
    verbs: [list, watch]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $definitions }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ $definitions }}
subjects: {{- $subject | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-lease
  namespace: {{ .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ $name }}]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-lease
  namespace: {{ .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ $name }}-lease
subjects: {{- $subject | nindent 2 }}
{{- end }}
