{{- $name := include "etcd.name" . }}
{{- $domain := include "etcd.domain" . }}
{{- $client := include "etcd.clientScheme" . }}
{{- $peer := include "etcd.peerScheme" . }}
{{- $members := list }}
{{- range include "etcd.podNames" . | splitList " " }}
{{- $members = append $members (printf "%s=%s://%s.%s:2380" . $peer . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
{{ include "etcd.metadata" (list . "") }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  updateStrategy: {{ toJson .Values.updateStrategy }}
  selector:
    matchLabels: {{- include "etcd.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "etcd.labels" . | nindent 8 }}
        app.kubernetes.io/component: etcd
      annotations:
        # As in Bitnami's chart, a change of the Secrets' annotations changes the Pod template.
        checksum/annotations: {{ toJson .Values.commonAnnotations | sha256sum }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      securityContext: {{ include "etcd.podSecurityContext" . }}
      containers:
        - name: etcd
          image: {{ .Values.global.image }}
          securityContext: {{ include "etcd.containerSecurityContext" . }}
          # A member that finds that it was removed adds itself again.
          command:
            - sh
            - -c
            - |
              {{ include "etcd.etcdctlFunction" . }}
              if [ -d "$ETCD_DATA_DIR" ] && listed=$(ctl member list) && ! echo "$listed" | grep -qF "$ETCD_INITIAL_ADVERTISE_PEER_URLS"; then
                ctl member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS" > /bitnami/etcd/added || exit 1
                rm -rf "$ETCD_DATA_DIR"
                eval "$(grep ^ETCD_ /bitnami/etcd/added | sed 's/^/export /')"
              fi
              exec etcd-{{ .Values.global.version }}
          env:
            {{- include "etcd.etcdctlEnv" . | nindent 12 }}
            - { name: ETCD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: ETCD_DATA_DIR, value: /bitnami/etcd/data }
            - { name: ETCD_AUTH_TOKEN, value: "jwt,priv-key=/jwt/jwt-token.pem,sign-method=RS256,ttl=60m" }
            - { name: ETCD_LISTEN_CLIENT_URLS, value: "{{ $client }}://0.0.0.0:2379" }
            - name: ETCD_ADVERTISE_CLIENT_URLS
              value: {{ $client }}://$(ETCD_NAME).{{ $domain }}:2379,{{ include "etcd.serviceUrl" . }}
            - { name: ETCD_LISTEN_PEER_URLS, value: "{{ $peer }}://0.0.0.0:2380" }
            - { name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "{{ $peer }}://$(ETCD_NAME).{{ $domain }}:2380" }
            - { name: ETCD_INITIAL_CLUSTER, value: {{ join "," $members | quote }} }
            - { name: ETCD_INITIAL_CLUSTER_TOKEN, value: etcd-cluster-k8s }
            {{- if .Values.global.isLogCompacted }}
            - { name: ETCD_SNAPSHOT_COUNT, value: "200" }
            {{- end }}
            {{- if eq .Values.global.tls "OwnCa" }}
            - { name: ETCD_CERT_FILE, value: /tls/tls.crt }
            - { name: ETCD_KEY_FILE, value: /tls/tls.key }
            - { name: ETCD_PEER_CERT_FILE, value: /tls/tls.crt }
            - { name: ETCD_PEER_KEY_FILE, value: /tls/tls.key }
            - { name: ETCD_PEER_TRUSTED_CA_FILE, value: /tls/ca.crt }
            - { name: ETCD_PEER_CLIENT_CERT_AUTH, value: "true" }
            {{- else if eq .Values.global.tls "SelfSignedPeers" }}
            - { name: ETCD_PEER_AUTO_TLS, value: "true" }
            {{- end }}
          ports:
            - { name: client, containerPort: 2379 }
            - { name: peer, containerPort: 2380 }
          readinessProbe:
            httpGet: { path: /health, port: client, scheme: {{ upper $client }} }
            periodSeconds: 3
            timeoutSeconds: 5
          volumeMounts:
            - { name: jwt, mountPath: /jwt }
            - { name: tls, mountPath: /tls }
            - { name: data, mountPath: /bitnami/etcd }
      volumes:
        - { name: jwt, secret: { secretName: {{ $name }}-jwt-token } }
        - { name: tls, secret: { secretName: {{ $name }}-tls } }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        storageClassName: ""
        resources: { requests: { storage: 1Gi } }
