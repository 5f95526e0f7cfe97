{{- define "etcdlike.name" -}}
{{- default .Chart.Name .Values.nameOverride | trunc 50 | trimSuffix "-" }}
{{- end }}

{{- define "etcdlike.fullname" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride | trunc 50 | trimSuffix "-" }}
{{- else if contains (include "etcdlike.name" .) .Release.Name }}
{{- .Release.Name | trunc 50 | trimSuffix "-" }}
{{- else }}
{{- printf "%s-%s" .Release.Name (include "etcdlike.name" .) | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "etcdlike.operatorName" -}}
{{ include "etcdlike.fullname" . }}-operator
{{- end }}

{{/* A name for objects outside the release's namespace, where another release of the same name could collide. */}}
{{- define "etcdlike.withNamespace" -}}
{{ .name }}.{{ .root.Release.Namespace }}
{{- end }}

{{- define "etcdlike.selectorLabels" -}}
app.kubernetes.io/name: {{ include "etcdlike.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
app.kubernetes.io/component: operator
{{- end }}

{{- define "etcdlike.labels" -}}
{{ include "etcdlike.selectorLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/part-of: etcdlike
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "etcdlike.serviceAccountName" -}}
{{- if .Values.serviceAccount.name }}
{{- .Values.serviceAccount.name }}
{{- else if .Values.serviceAccount.create }}
{{- include "etcdlike.operatorName" . }}
{{- else -}}
default
{{- end }}
{{- end }}

{{- define "etcdlike.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}
{{- end }}

{{- define "etcdlike.containerSecurityContext" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}

{{- define "etcdlike.podSecurityContext" -}}
runAsNonRoot: true
{{- if ne (.Values.podIds | default "fixed") "platform" }}
runAsUser: 65532
runAsGroup: 65532
{{- end }}
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{/* The operator's RBAC rules in the namespaces that it manages. test/k8s/chart.test.ts checks them against what it uses. */}}
{{- define "etcdlike.rules" -}}
- apiGroups: [etcdlike.io]
  resources: [etcdlikeclusters]
  verbs: [get, list, watch, patch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikeclusters/status]
  verbs: [update]
- apiGroups: [etcdlike.io]
  resources: [etcdlikemembers]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [etcdlike.io]
  resources: [etcdlikemembers/status]
  verbs: [patch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikedefrags]
  verbs: [list, watch, create, delete]
- apiGroups: [etcdlike.io]
  resources: [etcdlikedefrags/status]
  verbs: [patch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikeusers, etcdlikeroles]
  verbs: [list, watch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikeusers/status, etcdlikeroles/status]
  verbs: [patch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikesnapshots]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [etcdlike.io]
  resources: [etcdlikesnapshotschedules]
  verbs: [list, watch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikerestores]
  verbs: [list, watch, patch]
- apiGroups: [etcdlike.io]
  resources: [etcdlikesnapshots/status, etcdlikesnapshotschedules/status, etcdlikerestores/status]
  verbs: [update]
- apiGroups: [batch]
  resources: [jobs]
  verbs: [list, watch, create, delete]
- apiGroups: [""]
  resources: [pods, persistentvolumeclaims]
  verbs: [list, watch, create, patch, delete]
# A member is only stopped for a Pod that fits the quotas, and a LimitRange takes precedence over the default requests.
- apiGroups: [""]
  resources: [resourcequotas, limitranges]
  verbs: [list]
# Certificates and passwords that the operator creates, and Secrets that clusters and users reference. It deletes only its
# copies of binding Secrets.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [services]
  verbs: [list, watch, create, patch, delete]
# The host names of headless aliases.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, create, patch, delete]
# OpenShift requires this for an EndpointSlice that has the addresses of Pods.
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices/restricted]
  verbs: [create]
# The archiver of a continuous archive.
- apiGroups: [apps]
  resources: [deployments]
  verbs: [get, create, update, delete]
# Only a StatefulSet that a migration names in takeOver.
- apiGroups: [apps]
  resources: [statefulsets]
  verbs: [get]
- apiGroups: [apps]
  resources: [statefulsets/scale]
  verbs: [patch]
# With the admission plugin OwnerReferencesPermissionEnforcement, adopting an object requires `delete` on it.
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [events]
  verbs: [list, create, patch]
{{- end }}
