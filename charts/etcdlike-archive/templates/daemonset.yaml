{{- include "archive.checks" . }}
{{- $scratch := dict "root" . "resources" .Values.resources "sizeLimit" .Values.scratch.sizeLimit }}
{{- $isOnNodeAddress := or .Values.monitoring.listenOnNodeAddress .Values.monitoring.podMonitor.enabled -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "archive.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "archive.labels" . | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "archive.selectorLabels" . | nindent 6 }}
  # A rolling update with wrong settings stops at the first archiver that exits or is not ready, and the others keep archiving.
  minReadySeconds: 10
  template:
    metadata:
      labels: {{- include "archive.selectorLabels" . | nindent 8 }}
        {{- with include "archive.identityLabels" . }}{{ nindent 8 . }}{{ end }}
      {{- $identity := ternary (dict "etcdlike.io/identity-secret" .Values.encryption.identitySecret) dict (ne .Values.encryption.identitySecret "") }}
      {{- with merge $identity .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "archive.podFields" . | nindent 6 }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      containers:
        - name: archiver
          {{- include "archive.containerFields" . | nindent 10 }}
          command: [etcdlike, archive, run]
          args:
            {{- include "archive.args" . | nindent 12 }}
            - --etcd-data-dir=/etcd/data
            {{- if .Values.etcd.walDir }}
            - --etcd-wal-dir=/etcd/wal
            {{- end }}
            - --listen={{ ternary "[$(HOST_IP)]" "127.0.0.1" $isOnNodeAddress }}:{{ .Values.monitoring.port }}
            - --window={{ .Values.window }}
            - --base-interval={{ .Values.baseInterval }}
            - --compression={{ .Values.compression }}
            {{- range .Values.encryption.recipients }}
            - --age-recipient={{ . }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - { name: metrics, containerPort: {{ .Values.monitoring.port }} }
          {{- range $probe, $timing := dict "readinessProbe" (list 10 3) "livenessProbe" (list 30 10) }}
          {{ $probe }}:
            httpGet:
              {{- if not $isOnNodeAddress }}
              host: 127.0.0.1
              {{- end }}
              port: metrics
              path: {{ ternary "/ready" "/metrics" (eq $probe "readinessProbe") }}
            timeoutSeconds: 10
            periodSeconds: {{ first $timing }}
            failureThreshold: {{ last $timing }}
          {{- end }}
          resources: {{- include "archive.resources" $scratch | nindent 12 }}
          volumeMounts:
            - { name: etcd-data, mountPath: /etcd/data, readOnly: true }
            {{- if .Values.etcd.walDir }}
            - { name: etcd-wal, mountPath: /etcd/wal, readOnly: true }
            {{- end }}
            {{- include "archive.volumeMounts" . | nindent 12 }}
      volumes:
        - name: etcd-data
          hostPath: { path: {{ quote .Values.etcd.dataDir }}, type: Directory }
        {{- with .Values.etcd.walDir }}
        - name: etcd-wal
          hostPath: { path: {{ quote . }}, type: Directory }
        {{- end }}
        {{- include "archive.volumes" $scratch | nindent 8 }}
