# `helm test`: checks that the operator is ready and serves its metrics.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "etcdlike.fullname" . }}-test
  namespace: {{ .Release.Namespace }}
  labels:
    app.kubernetes.io/name: {{ include "etcdlike.name" . }}-test
    app.kubernetes.io/instance: {{ .Release.Name }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  securityContext: {{- include "etcdlike.podSecurityContext" . | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  containers:
    - name: test
      image: {{ .Values.tests.image | default (include "etcdlike.image" .) }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - node
        - --input-type=module
        - --eval
        - |
          const at = "http://{{ include "etcdlike.operatorName" . }}.{{ .Release.Namespace }}.svc:8080";
          const ready = await fetch(`${at}/readyz`);
          console.log(await ready.text());
          if (ready.status !== 200) throw new Error(`/readyz returned ${ready.status}`);
          const metrics = await (await fetch(`${at}/metrics`)).text();
          if (!metrics.includes("leader_election_master_status")) throw new Error("/metrics lacks leader_election_master_status");
      securityContext: {{- include "etcdlike.containerSecurityContext" . | nindent 8 }}
