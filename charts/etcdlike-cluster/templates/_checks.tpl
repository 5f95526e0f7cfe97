{{/* The values that the chart applies, and those that make no difference with an operator. Their content is not examined. */}}
{{- define "etcdlike-cluster.accepted" -}}
nameOverride fullnameOverride replicaCount spec ignoredValues requireOperator global enabled
auth.rbac.create auth.rbac.enabled auth.rbac.rootPassword auth.rbac.existingSecret auth.rbac.existingSecretPasswordKey
auth.token.enabled auth.token.type auth.token.privateKey.filename auth.token.privateKey.existingSecret
auth.token.signMethod auth.token.ttl auth.client.secureTransport auth.client.enableAuthentication auth.client.existingSecret
persistence.size persistence.storageClass persistence.accessModes
service.type service.port service.ports.client service.annotations service.labels service.headless.annotations
networkPolicy.enabled networkPolicy.allowExternal autoCompactionMode autoCompactionRetention logLevel extraEnvVars
commonLabels commonAnnotations resources podLabels podAnnotations nodeSelector tolerations affinity priorityClassName podAntiAffinityPreset
auth.rbac.allowNoneAuthentication auth.client.useAutoTLS auth.peer.secureTransport auth.peer.useAutoTLS auth.peer.enableAuthentication
clusterDomain initialClusterState removeMemberOnContainerTermination preUpgradeJob updateStrategy
livenessProbe readinessProbe startupProbe containerSecurityContext.enabled pdb.create name prefix timeout auth.tls
{{- if regexMatch "(^|/)etcd$" (toString (dig "repository" "" (kindIs "map" .Values.image | ternary .Values.image dict))) }} image{{ end }}
{{- end -}}

{{/* Values that are accepted only if they ask for what the operator does anyway. */}}
{{- define "etcdlike-cluster.fixed" -}}
auth.client.caFilename: ca.crt
auth.client.certFilename: tls.crt
auth.client.certKeyFilename: tls.key
disasterRecovery.enabled: "false"
metrics.enabled: "false"
persistence.accessMode: ReadWriteOnce
persistence.enabled: "true"
resourcesPreset: none
service.enabled: "true"
service.peerPort: "2380"
service.ports.peer: "2380"
startFromSnapshot.enabled: "false"
volumePermissions.enabled: "false"
{{- end -}}

{{/* Returns a line for each value below `values` that the chart cannot apply. It never prints a value, which may be a password. */}}
{{- define "etcdlike-cluster.unsupported" -}}
{{- range $key, $value := .values -}}
{{- $path := printf "%s%s" $.prefix $key -}}
{{- if or (has $path $.skipped) (has (toJson $value) (list "null" "\"\"" "[]")) -}}
{{- else if kindIs "map" $value -}}
{{- include "etcdlike-cluster.unsupported" (dict "values" $value "prefix" (printf "%s." $path) "skipped" $.skipped "fixed" $.fixed) -}}
{{- else if not (hasKey $.fixed $path) }}
- {{ $path }} is not supported
{{- else if ne (toString $value) (get $.fixed $path) }}
- {{ $path }} must be {{ get $.fixed $path }}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns a line for each supported value whose content the chart cannot apply. */}}
{{- define "etcdlike-cluster.invalid" -}}
{{- $replicas := include "etcdlike-cluster.text" .Values.replicaCount | default "0" -}}
{{- if not (regexMatch "^[013579]$" $replicas) }}
- replicaCount must be 1, 3, 5, 7, 9 or 0, not {{ $replicas }}
{{- end -}}
{{- with .Values.auth -}}
{{- if not (hasPrefix "etcd" (.rbac.existingSecretPasswordKey | default "etcd")) }}
- auth.rbac.existingSecretPasswordKey must start with etcd, unlike {{ .rbac.existingSecretPasswordKey }}
{{- end -}}
{{- if not (has .token.type (list "jwt" "simple")) }}
- auth.token.type must be jwt or simple, not {{ .token.type }}
{{- end -}}
{{- if not (hasPrefix "jwt" .token.privateKey.filename) }}
- auth.token.privateKey.filename must start with jwt, unlike {{ .token.privateKey.filename }}
{{- end -}}
{{- if not (regexMatch "^[1-9][0-9]*[smh]$" (toString .token.ttl)) }}
- auth.token.ttl must be a whole number with the unit s, m or h, not {{ .token.ttl }}
{{- end -}}
{{- if not (or .token.privateKey.existingSecret (regexMatch "^[RP]S" .token.signMethod)) }}
- auth.token.signMethod {{ .token.signMethod }} needs auth.token.privateKey.existingSecret, because the generated key is an RSA key
{{- end -}}
{{- if and .client.enableAuthentication (not .client.secureTransport) }}
- auth.client.enableAuthentication needs auth.client.secureTransport
{{- end -}}
{{- if and .client.secureTransport .client.existingSecret (not (and .client.certFilename .client.certKeyFilename)) }}
- auth.client.existingSecret needs auth.client.certFilename tls.crt and auth.client.certKeyFilename tls.key, and those keys and ca.crt in the Secret
{{- end -}}
{{- end -}}
{{- if not (regexMatch "^ReadWriteOnce(Pod)?$" (join "," .Values.persistence.accessModes)) }}
- persistence.accessModes must be [ReadWriteOnce] or [ReadWriteOncePod], not {{ .Values.persistence.accessModes }}
{{- end -}}
{{- if eq (toString .Values.persistence.storageClass) "-" }}
- persistence.storageClass must name a StorageClass, not "-"
{{- end -}}
{{- if not (has .Values.podAntiAffinityPreset (list "" "soft" "hard")) }}
- podAntiAffinityPreset must be soft or hard, not {{ .Values.podAntiAffinityPreset }}
{{- end -}}
{{- $options := include "etcdlike-cluster.variables" . | fromYaml -}}
{{- range .Values.extraEnvVars -}}
{{- if has (printf "extraEnvVars.%s" .name) $.Values.ignoredValues -}}
{{- else if not (hasKey $options .name) }}
- extraEnvVars.{{ .name }} is not supported
{{- else if .valueFrom }}
- extraEnvVars.{{ .name }} must have a value, not valueFrom
{{- else if and (regexMatch "(BYTES|COUNT|INTERVAL|TIMEOUT)$" .name) (not (regexMatch "^[0-9]+$" (include "etcdlike-cluster.text" .value))) }}
- extraEnvVars.{{ .name }} must be a whole number, not {{ .value }}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "etcdlike-cluster.checkValues" -}}
{{- $skipped := concat (regexSplit "\\s+" (include "etcdlike-cluster.accepted" .) -1) .Values.ignoredValues -}}
{{- $walk := dict "values" .Values "prefix" "" "skipped" $skipped "fixed" (include "etcdlike-cluster.fixed" . | fromYaml) -}}
{{- with printf "%s%s" (include "etcdlike-cluster.unsupported" $walk) (include "etcdlike-cluster.invalid" $) -}}
{{- fail (printf "etcdlike-cluster cannot apply these values:%s\nCorrect or remove them. To skip one that is not supported, list its name in ignoredValues." .) -}}
{{- end -}}
{{- end -}}

{{/* An upgrade that replaces Bitnami's chart would delete the running etcd, and the application would find an empty cluster. */}}
{{- define "etcdlike-cluster.checkCluster" -}}
{{- $full := include "etcdlike-cluster.fullname" . -}}
{{- $name := include "etcdlike-cluster.clusterName" . -}}
{{- $namespace := .Release.Namespace -}}
{{- if .Capabilities.APIVersions.Has "etcdlike.io/v1alpha1/EtcdLikeCluster" -}}
{{- $cluster := lookup "etcdlike.io/v1alpha1" "EtcdLikeCluster" $namespace $name -}}
{{- $phase := dig "status" "migration" "phase" "Checking" $cluster -}}
{{- if and (dig "spec" "bootstrap" "migrateFrom" nil $cluster) (ne $phase "Completed") -}}
{{- fail (printf "the migration of EtcdLikeCluster %s is in phase %s: wait until it is Completed before you replace the chart, which removes the old members' StatefulSet" $name $phase) -}}
{{- end -}}
{{- if $cluster }}{{ include "etcdlike-cluster.checkAdoption" (merge (dict "Live" $cluster) .) -}}
{{- else if or (lookup "apps/v1" "StatefulSet" $namespace $full) (lookup "v1" "PersistentVolumeClaim" $namespace (printf "data-%s-0" $full)) -}}
{{- fail (printf "StatefulSet %s or its PVCs exist, and this chart would start an empty cluster in its place. Migrate it to an EtcdLikeCluster named %s first (spec.bootstrap.migrateFrom), or delete the StatefulSet and the PVCs data-%s-*." $full $name $full) -}}
{{- end -}}
{{- else if .Values.requireOperator -}}
{{- fail "the etcdlike operator is not installed: this Kubernetes cluster has no EtcdLikeCluster resource. Install the chart etcdlike first. To render without a Kubernetes cluster, set requireOperator to false." -}}
{{- end -}}
{{- end -}}
