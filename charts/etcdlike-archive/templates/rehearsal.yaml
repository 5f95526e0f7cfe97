{{- if .Values.rehearsal.enabled }}
{{- $scratch := dict "root" . "resources" .Values.rehearsal.resources "sizeLimit" .Values.rehearsal.scratchSizeLimit -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "archive.fullname" . }}-rehearsal
  namespace: {{ .Release.Namespace }}
  labels: {{- include "archive.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.rehearsal.schedule }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 3
  jobTemplate:
    spec:
      backoffLimit: 1
      activeDeadlineSeconds: {{ int64 .Values.rehearsal.deadlineSeconds }}
      template:
        metadata:
          labels:
            {{- include "archive.releaseLabels" . | nindent 12 }}
            app.kubernetes.io/component: rehearsal
            {{- with include "archive.identityLabels" . }}{{ nindent 12 . }}{{ end }}
          {{- with .Values.podAnnotations }}
          annotations: {{- toYaml . | nindent 12 }}
          {{- end }}
        spec:
          {{- include "archive.podFields" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: rehearsal
              {{- include "archive.containerFields" . | nindent 14 }}
              command: [etcdlike, archive, rehearse]
              args:
                {{- include "archive.args" . | nindent 16 }}
                - --check
                {{- if .Values.encryption.identitySecret }}
                - --age-identity=/age/identity
                {{- end }}
              resources: {{- include "archive.resources" $scratch | nindent 16 }}
              volumeMounts:
                {{- include "archive.volumeMounts" . | nindent 16 }}
                {{- if .Values.encryption.identitySecret }}
                - { name: age, mountPath: /age, readOnly: true }
                {{- end }}
          volumes:
            {{- include "archive.volumes" $scratch | nindent 12 }}
            {{- with .Values.encryption.identitySecret }}
            - name: age
              secret:
                secretName: {{ quote . }}
                items: [{ key: identity, path: identity }]
            {{- end }}
{{- end }}
