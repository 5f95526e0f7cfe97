{{/* Rejects combinations of values that the schema cannot explain. */}}
{{- define "archive.checks" -}}
{{- with .Values }}
{{- if not (regexMatch "^((s3|gs)://[^/]|azure://[^/]+/[^/]|/[^/])" .location) }}
{{- fail (printf "set location to s3://BUCKET/PREFIX, azure://ACCOUNT/CONTAINER/PREFIX or gs://BUCKET/PREFIX, or to the path at which to mount volume; got %q" .location) }}
{{- end }}
{{- if and (hasPrefix "/" .location) (not .volume) }}
{{- fail "location is a path, so set volume to a volume that all control plane nodes share" }}
{{- end }}
{{- if and (not (hasPrefix "/" .location)) .volume }}
{{- fail "volume has no effect with a location in object storage" }}
{{- end }}
{{- range $service := list "s3" "azure" "gcs" }}
{{- if and (ne $service (include "archive.service" $)) (get $.Values $service | values | compact) }}
{{- fail (printf "the values under %s have no effect with the location %s" $service $.Values.location) }}
{{- end }}
{{- end }}
{{- if ne (empty .etcd.certFile) (empty .etcd.keyFile) }}
{{- fail "set both etcd.certFile and etcd.keyFile, or neither" }}
{{- end }}
{{- if eq (base .etcd.keyFile) "ca.key" }}
{{- fail "etcd.keyFile must be the key of a client certificate, and not the CA's" }}
{{- end }}
{{- if and .scratch.hostPath (hasPrefix (print (clean .etcd.dataDir) "/") (print (clean .scratch.hostPath) "/")) }}
{{- fail "scratch.hostPath must be outside etcd.dataDir" }}
{{- end }}
{{- if and (hasPrefix "system-" .priorityClassName) (not .scratch.hostPath) }}
{{- fail (printf "the kubelet does not enforce scratch.sizeLimit for %s: set scratch.hostPath, or choose another priorityClassName" .priorityClassName) }}
{{- end }}
{{- if not (or .encryption.recipients .encryption.allowUnencrypted) }}
{{- fail "the archive has all Secrets of the cluster: create a key with \"age-keygen -o key.txt\", keep it outside the cluster, and set encryption.recipients to its public key. To archive without encryption, set encryption.allowUnencrypted=true" }}
{{- end }}
{{- if and .rehearsal.enabled .encryption.recipients (not .encryption.identitySecret) }}
{{- fail "the rehearsal of an encrypted archive needs encryption.identitySecret" }}
{{- end }}
{{- if and .monitoring.prometheusRule.enabled (not .monitoring.podMonitor.enabled) }}
{{- fail "the alerts select the labels that the PodMonitor adds: set monitoring.podMonitor.enabled" }}
{{- end }}
{{- end }}
{{- end }}
