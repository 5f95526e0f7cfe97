apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "etcdlike.operatorName" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "etcdlike.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {{- include "etcdlike.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "etcdlike.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "etcdlike.serviceAccountName" . }}
      automountServiceAccountToken: true
      enableServiceLinks: false
      # Long enough for the operator to finish its current step and release the Lease.
      terminationGracePeriodSeconds: 30
      securityContext: {{- include "etcdlike.podSecurityContext" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if gt (int .Values.replicaCount) 1 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "etcdlike.selectorLabels" . | nindent 14 }}
      {{- end }}
      containers:
        - name: operator
          image: {{ include "etcdlike.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            {{- with .Values.scope.namespaces }}
            - --namespaces={{ join "," . }}
            {{- end }}
            - --lease-namespace={{ .Release.Namespace }}
            - --lease-name={{ include "etcdlike.operatorName" . }}
            - --member-image-repository={{ .Values.memberImage.repository }}
            {{- with .Values.memberImage.allowedRepositories }}
            - --allowed-image-repositories={{ join "," . }}
            {{- end }}
            {{- with .Values.snapshotServiceAccounts }}
            - --snapshot-service-accounts={{ join "," . }}
            {{- end }}
            {{- if .Values.allowPodTemplates }}
            - --allow-pod-templates
            {{- end }}
            {{- if ne (.Values.podIds | default "fixed") "fixed" }}
            - --pod-ids={{ .Values.podIds }}
            {{- end }}
            - --workers={{ .Values.workers }}
          ports:
            - name: http
              containerPort: 8080
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            failureThreshold: 30
          livenessProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "etcdlike.containerSecurityContext" . | nindent 12 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 16Mi }
