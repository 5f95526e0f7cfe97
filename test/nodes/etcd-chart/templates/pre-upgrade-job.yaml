{{- if .Values.preUpgradeJob.enabled }}
# Removes every member that is not named after a Pod of the StatefulSet.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "etcd.name" . }}-pre-upgrade
  labels:
    {{- include "etcd.labels" . | nindent 4 }}
    app.kubernetes.io/component: etcd-pre-upgrade-job
  annotations: {{ merge (dict "helm.sh/hook" "pre-upgrade") .Values.commonAnnotations | toJson }}
spec:
  # Bitnami's Job has the default of 6 retries, which would keep a test waiting for ten minutes.
  backoffLimit: 1
  template:
    metadata:
      labels:
        {{- include "etcd.labels" . | nindent 8 }}
        app.kubernetes.io/component: etcd-pre-upgrade-job
    spec:
      restartPolicy: Never
      enableServiceLinks: false
      securityContext: {{ include "etcd.podSecurityContext" . }}
      containers:
        - name: remove-members
          image: {{ .Values.global.image }}
          securityContext: {{ include "etcd.containerSecurityContext" . }}
          env: {{- include "etcd.etcdctlEnv" . | nindent 12 }}
          command:
            - sh
            - -ec
            - |
              {{ include "etcd.etcdctlFunction" . }}
              listed=$(ctl member list)
              echo "$listed" | while IFS=", " read -r id state name rest; do
                case " {{ include "etcd.podNames" . }} " in
                  *" $name "*) ;;
                  *) ctl member remove "$id" ;;
                esac
              done
          volumeMounts: [{ name: tls, mountPath: /tls }]
      volumes:
        - { name: tls, secret: { secretName: {{ include "etcd.name" . }}-tls } }
{{- end }}
