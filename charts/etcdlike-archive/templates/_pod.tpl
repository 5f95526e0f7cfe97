{{/* The parts that the Pods of the archivers and of the rehearsal have in common. */}}

{{- define "archive.podFields" -}}
# kubeadm's etcd listens on the node's network, and only root can read its files.
hostNetwork: true
dnsPolicy: {{ .Values.dnsPolicy }}
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsUser: 0
  runAsGroup: 0
  seccompProfile:
    type: RuntimeDefault
  {{- with .Values.seLinuxOptions }}
  seLinuxOptions: {{- toYaml . | nindent 4 }}
  {{- end }}
nodeSelector: {{- toYaml .Values.nodeSelector | nindent 2 }}
tolerations: {{- toYaml .Values.tolerations | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "archive.containerFields" -}}
{{- $service := include "archive.service" . }}
{{- $storage := get .Values $service }}
{{- with .Values.image -}}
image: {{ if .digest }}{{ printf "%s@%s" .repository .digest | quote }}{{ else }}{{ printf "%s:%s" .repository (.tag | default $.Chart.AppVersion) | quote }}{{ end }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
    {{- if .Values.etcd.isOwnedByOtherUser }}
    add: [DAC_OVERRIDE]
    {{- end }}
{{- if and $storage.credentialsSecret (ne $service "gcs") }}
envFrom:
  - secretRef:
      name: {{ quote $storage.credentialsSecret }}
{{- end }}
env:
  - name: HOST_IP
    valueFrom:
      fieldRef:
        fieldPath: status.hostIP
  - name: TMPDIR
    value: /scratch
  {{- if .Values.s3.credentialsSecret }}
  # A Secret with misspelled keys must not make the Pod use the node's role.
  - name: AWS_EC2_METADATA_DISABLED
    value: "true"
  {{- end }}
  {{- if and (eq $service "azure") (not $storage.credentialsSecret) (not .Values.serviceAccountName) }}
  - name: AZURE_TOKEN_CREDENTIALS
    value: ManagedIdentityCredential
  {{- end }}
  {{- if and (eq $service "gcs") $storage.credentialsSecret }}
  - name: GOOGLE_APPLICATION_CREDENTIALS
    value: /gcs-credentials/credentials.json
  {{- end }}
  {{- if $storage.caSecret }}
  - name: NODE_EXTRA_CA_CERTS
    value: /{{ $service }}-ca/ca.crt
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The location, and the flags for etcd, the storage and the scratch space. */}}
{{- define "archive.args" -}}
- {{ quote .Values.location }}
- {{ print "--endpoints=" .Values.etcd.endpoint | quote }}
{{- range $flag, $_ := include "archive.tlsFiles" . | fromJson }}
- --{{ $flag }}=/tls/{{ $flag }}
{{- end }}
{{- range include "archive.storageFlags" . | splitList " " | compact }}
- {{ quote . }}
{{- end }}
- --scratch-dir=/scratch
{{- end }}

{{/* Takes root, resources and sizeLimit. Requests the scratch space, so that the scheduler reserves it. */}}
{{- define "archive.resources" -}}
{{- $scratch := dict }}
{{- if not .root.Values.scratch.hostPath }}
{{- $size := dict "ephemeral-storage" .sizeLimit }}
{{- $scratch = dict "requests" $size "limits" (deepCopy $size) }}
{{- end }}
{{- merge (deepCopy (.resources | default dict)) $scratch | toYaml }}
{{- end }}

{{- define "archive.volumeMounts" -}}
- { name: scratch, mountPath: /scratch }
{{- range $flag, $_ := include "archive.tlsFiles" . | fromJson }}
- { name: {{ $flag }}, mountPath: /tls/{{ $flag }}, readOnly: true }
{{- end }}
{{- $service := include "archive.service" . }}
{{- $storage := get .Values $service }}
{{- if $storage.caSecret }}
- { name: {{ $service }}-ca, mountPath: /{{ $service }}-ca, readOnly: true }
{{- end }}
{{- if and (eq $service "gcs") $storage.credentialsSecret }}
- { name: gcs-credentials, mountPath: /gcs-credentials, readOnly: true }
{{- end }}
{{- if .Values.volume }}
- { name: archive, mountPath: {{ quote .Values.location }} }
{{- end }}
{{- end }}

{{/* Takes root and sizeLimit. kubeadm renews a certificate by overwriting its file, so these mounts show the new one. */}}
{{- define "archive.volumes" -}}
- name: scratch
  {{- if .root.Values.scratch.hostPath }}
  hostPath: { path: {{ quote .root.Values.scratch.hostPath }}, type: Directory }
  {{- else }}
  emptyDir: { sizeLimit: {{ .sizeLimit }} }
  {{- end }}
{{- range $flag, $path := include "archive.tlsFiles" .root | fromJson }}
- name: {{ $flag }}
  hostPath: { path: {{ quote $path }}, type: File }
{{- end }}
{{- $service := include "archive.service" .root }}
{{- $storage := get .root.Values $service }}
{{- with $storage.caSecret }}
- name: {{ $service }}-ca
  secret:
    secretName: {{ quote . }}
    items: [{ key: ca.crt, path: ca.crt }]
{{- end }}
{{- if and (eq $service "gcs") $storage.credentialsSecret }}
- name: gcs-credentials
  secret:
    secretName: {{ quote $storage.credentialsSecret }}
    items: [{ key: credentials.json, path: credentials.json }]
{{- end }}
{{- with .root.Values.volume }}
- name: archive
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
