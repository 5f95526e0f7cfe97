{{- if and .Values.crds.enabled (not .Values.crds.keep) .Values.rbac.create }}
{{- /* Helm deletes the operator before the CRDs, and then nothing removes the clusters' finalizers. So this hook deletes the clusters first. */}}
{{- $name := printf "%s-remove-all" (include "etcdlike.fullname" .) }}
{{- $roleName := include "etcdlike.withNamespace" (dict "name" $name "root" .) }}
{{- $labels := printf "app.kubernetes.io/name: %s-remove-all\napp.kubernetes.io/instance: %s" (include "etcdlike.name" .) .Release.Name }}
{{- $hook := "helm.sh/hook: pre-delete\nhelm.sh/hook-delete-policy: before-hook-creation,hook-succeeded" }}
{{- $namespaces := .Values.scope.namespaces }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
    helm.sh/hook-weight: "-1"
automountServiceAccountToken: false
{{- range $namespaces | default (list "") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if . }}Role{{ else }}ClusterRole{{ end }}
metadata:
  name: {{ $roleName }}
  {{- with . }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
    helm.sh/hook-weight: "-1"
rules:
  - apiGroups: [etcdlike.io]
    resources:
      - etcdlikeclusters
      - etcdlikedefrags
      - etcdlikerestores
      - etcdlikesnapshots
      - etcdlikesnapshotschedules
    verbs: [list, patch, delete]
  - apiGroups: [etcdlike.io]
    resources: [etcdlikemembers]
    verbs: [list, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if . }}RoleBinding{{ else }}ClusterRoleBinding{{ end }}
metadata:
  name: {{ $roleName }}
  {{- with . }}
  namespace: {{ . }}
  {{- end }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
    helm.sh/hook-weight: "-1"
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ if . }}Role{{ else }}ClusterRole{{ end }}
  name: {{ $roleName }}
subjects:
  - kind: ServiceAccount
    name: {{ $name }}
    namespace: {{ $.Release.Namespace }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    {{- $hook | nindent 4 }}
    helm.sh/hook-weight: "0"
spec:
  backoffLimit: 3
  activeDeadlineSeconds: 3600
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      securityContext: {{- include "etcdlike.podSecurityContext" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: remove-all
          image: {{ include "etcdlike.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - remove-all
            {{- with $namespaces }}
            - --namespaces={{ join "," . }}
            {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "etcdlike.containerSecurityContext" . | nindent 12 }}
{{- end }}
