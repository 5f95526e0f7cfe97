{{/*
Helm adopts an existing object by comparing the new manifest with itself. With client-side apply, it therefore writes nothing
and reports success, and a chart cannot tell which kind of apply is in use. So until a revision of the release has recorded
the object, the chart fails unless kubectl has written exactly these values to it. Takes the root context with Live and Wanted.
*/}}
{{- define "etcdlike-cluster.checkAdoption" -}}
{{- $notes := .Live.metadata.annotations | default dict -}}
{{- $isOwned := eq (get $notes "meta.helm.sh/release-name") .Release.Name -}}
{{- $since := get $notes "etcdlike.io/adopted-at-revision" | int -}}
{{- $isPending := and $since (le $since .Release.Revision) -}}
{{- range untilStep $since .Release.Revision 1 -}}
{{- if $isPending }}{{ $isPending = lookup "v1" "Secret" $.Release.Namespace (printf "sh.helm.release.v1.%s.v%d" $.Release.Name .) | dig "metadata" "labels" "status" "" | eq "failed" }}{{ end -}}
{{- end -}}
{{- if or (not $isOwned) .Release.IsInstall $isPending -}}
{{- with include "etcdlike-cluster.harmfulChanges" . -}}
{{- fail (printf "these values would disrupt the running EtcdLikeCluster %s:%s\nChange the values to match, or change the cluster first. These checks end once the cluster is part of the release." $.Live.metadata.name .) -}}
{{- end -}}
{{- if not (and $isOwned (eq (get $notes "etcdlike.io/chart-hash") (get .Wanted.metadata.annotations "etcdlike.io/chart-hash"))) -}}
{{- $owner := dict "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace "etcdlike.io/adopted-at-revision" (toString .Release.Revision) -}}
{{- $values := merge (dict "metadata" (dict "uid" .Live.metadata.uid "annotations" $owner)) .Wanted | toJson | replace "'" "\\u0027" -}}
{{- /* With server-side apply, Helm could neither change nor remove a field that kubectl manages. An empty list would not do: the API server would give all fields to a new manager. */ -}}
{{- $managers := `{"metadata":{"managedFields":[{"manager":"kubectl-patch","operation":"Update","apiVersion":"etcdlike.io/v1alpha1","fieldsType":"FieldsV1","fieldsV1":{"f:metadata":{"f:annotations":{"f:etcdlike.io/adopted-at-revision":{}}}}}]}}` -}}
{{- $patch := printf "kubectl patch etcdlikecluster/%s --namespace %s --type=merge --patch" .Live.metadata.name .Release.Namespace -}}
{{- fail (printf "EtcdLikeCluster %s is not part of this release yet, and Helm may not apply the values to an object that it adopts. Run these two commands, which apply the values and hand the fields over to Helm. Then run Helm again with the same values.\n%s '%s'\n%s '%s'\n" .Live.metadata.name $patch $values $patch $managers) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* Returns a line for each change that would lock clients out, lower the fault tolerance or replace members. */}}
{{- define "etcdlike-cluster.harmfulChanges" -}}
{{- $live := .Live.spec }}{{ $wanted := .Wanted.spec }}{{ $name := .Live.metadata.name -}}
{{- $login := dig "auth" "credentialsSecretRef" (dig "bootstrap" "migrateFrom" "credentialsSecretRef" dict $live) $live -}}
{{- /* After a migration, the operator's copies outlive spec.bootstrap and the Secrets of the old release. */ -}}
{{- $copy := include "etcdlike-cluster.stored" (list . (printf "%s-root-copy" $name) "password") -}}
{{- $hasAuth := dig "auth" "enabled" (not (empty (or $login $copy))) $live -}}
{{- $class := dig "storage" "storageClassName" "unset" $live -}}
{{- $settings := list
  (list "auth.rbac.create" $hasAuth (dig "auth" "enabled" false $wanted))
  (list "replicaCount" $live.replicas (min $live.replicas $wanted.replicas))
  (list "persistence.storageClass" $class (dig "storage" "storageClassName" $class $wanted))
  (list "the client TLS mode (auth.client)" $live.tls.client.mode (dig "tls" "client" "mode" "None" $wanted)) -}}
{{- $aliases := dict }}{{ range $wanted.services.aliases }}{{ $_ := set $aliases .name . }}{{ end -}}
{{- range $old := $live.services.aliases -}}
{{- with get $aliases .name -}}
{{- $type := lookup "v1" "Service" $.Release.Namespace .name | dig "spec" "type" ($old.type | default "ClusterIP") -}}
{{- $settings = append $settings (list (printf "the type of Service %s" .name) $type (.type | default $type)) -}}
{{- $settings = append $settings (list (printf "the port of Service %s" .name) $old.port (.port | default 2379)) -}}
{{- else }}
- Service {{ .name }} would be deleted: list all aliases in spec.services.aliases
{{- end -}}
{{- end -}}
{{- range $settings }}{{ if ne (toString (index . 1)) (toString (index . 2)) }}
- {{ first . }} is {{ index . 1 }} in the cluster, and {{ index . 2 }} in the values
{{- end }}{{ end -}}
{{- if and $hasAuth (dig "auth" "credentialsSecretRef" nil $wanted) -}}
{{- $ref := $wanted.auth.credentialsSecretRef -}}
{{- $current := include "etcdlike-cluster.stored" (list . ($login.name | default (printf "%s-root-login" $name)) ($login.passwordKey | default "password")) | default $copy -}}
{{- $given := and (not .Values.auth.rbac.existingSecret) (include "etcdlike-cluster.text" .Values.auth.rbac.rootPassword | b64enc) -}}
{{- $next := $given | default (include "etcdlike-cluster.stored" (list . $ref.name ($ref.passwordKey | default "password"))) -}}
{{- if or (not $next) (ne $next ($current | default $next)) }}
- root's password would change: set auth.rbac.rootPassword or auth.rbac.existingSecret to the current password
{{- end -}}
{{- end -}}
{{- if and $hasAuth (dig "auth" "jwt" nil $live) (dig "auth" "jwt" nil $wanted) -}}
{{- $current := include "etcdlike-cluster.stored" (list . $live.auth.jwt.secretName $live.auth.jwt.key) | default (include "etcdlike-cluster.stored" (list . (printf "%s-jwt-copy" $name) "jwt-token.pem")) -}}
{{- $next := include "etcdlike-cluster.stored" (list . $wanted.auth.jwt.secretName ($wanted.auth.jwt.key | default "jwt-token.pem")) -}}
{{- if or (not $next) (ne $next ($current | default $next)) }}
- the JWT key would change: set auth.token.privateKey.existingSecret to a Secret with the current key
{{- end -}}
{{- end -}}
{{- end -}}
