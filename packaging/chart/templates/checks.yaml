{{- /* Rejects values that would harm the cluster, before anything is changed. */}}
{{- if lt (int .Values.members) 1 }}
{{- fail "members must be at least 1" }}
{{- end }}

{{- /* The pods of an earlier chart, or of Bitnami's, accept no new members and do not wait for each other. */}}
{{- $name := include "name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and $live (not (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members"))) }}
{{- $count := int $live.spec.replicas }}
{{- if ne $count (int .Values.members) }}
{{- fail (printf "%s has %d members: set members=%d for the first upgrade to this chart, and change the number afterwards" $name $count $count) }}
{{- end }}
{{- if ne $count (int $live.status.readyReplicas) }}
{{- fail (printf "a member of %s is not ready: the first upgrade to this chart needs all members" $name) }}
{{- end }}
{{- end }}

{{- /* With a wrong name, Helm would delete Bitnami's members and start an empty cluster. */}}
{{- if .Release.IsUpgrade }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $isEtcd := eq (get $labels "app.kubernetes.io/name") "etcd" }}
{{- $isOurs := eq (get $labels "app.kubernetes.io/instance") $.Release.Name }}
{{- if and $isEtcd $isOurs (not (and ($.Values.bitnami).enabled (eq .metadata.name $name))) }}
{{- fail (printf "%s comes from Bitnami's chart: use the values of from-bitnami.yaml, with bitnami.name=%s" .metadata.name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}

{{- $backup := .Values.backup }}
{{- if not (and (kindIs "invalid" $backup.schedule) (kindIs "invalid" $backup.keep)) }}
{{- fail "a continuous backup replaces backup.schedule and backup.keep. Remove them from your values, or upgrade once with --reset-then-reuse-values --set backup.schedule=null,backup.keep=null in place of --reuse-values. backup.retention says how far it goes back, and backup.enabled=false switches it off. The snapshots that exist stay" }}
{{- end }}
{{- if and $backup.url (not (regexMatch "^(s3|gs|az)://[^@]+$" $backup.url)) }}
{{- fail "backup.url must be s3://bucket/prefix, gs://bucket/prefix or az://container/prefix, with the credentials in backup.credentialsSecret" }}
{{- end }}
{{- if and $backup.credentialsSecret (not $backup.url) }}
{{- fail "backup.credentialsSecret needs backup.url" }}
{{- end }}
{{- if and $backup.restore (not (include "backup-url" .)) }}
{{- fail "backup.restore needs backup.enabled" }}
{{- end }}
