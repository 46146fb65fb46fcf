{{- /*
`helm upgrade --reuse-values` hides the defaults of values that the release's earlier chart lacked.
So auth, bitnami, settings, terminationGracePeriodSeconds and most of backup may be missing.
*/}}

{{- /* The name of the StatefulSet, and the start of all other names. */}}
{{- define "name" }}
{{- if not (.Values.bitnami).enabled }}{{ .Release.Name }}
{{- else if .Values.bitnami.name }}{{ .Values.bitnami.name }}
{{- else if contains "etcd" .Release.Name }}{{ .Release.Name }}
{{- else }}{{ .Release.Name }}-etcd
{{- end }}
{{- end }}

{{- /* These select the pods of the members, and a StatefulSet cannot change its selector. */}}
{{- define "labels" -}}
{{- if (.Values.bitnami).enabled -}}
app.kubernetes.io/name: etcd
app.kubernetes.io/component: etcd
{{- else -}}
app.kubernetes.io/name: tenet
{{- end }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The labels of the service that names the members. */}}
{{- define "headless-labels" }}
{{- toYaml (set (include "labels" . | fromYaml) "app.kubernetes.io/component" "members") }}
{{- end }}

{{- define "headless" }}{{ include "name" . }}-{{ if (.Values.bitnami).enabled }}headless{{ else }}members{{ end }}{{ end }}

{{- /* The domain below which each member has its name. */}}
{{- define "domain" }}
{{- include "headless" . }}.{{ .Release.Namespace }}.svc
{{- if (.Values.bitnami).enabled }}.{{ .Values.bitnami.clusterDomain }}{{ end }}
{{- end }}

{{- /* The name for clients. The certificate of a member must be good for it. */}}
{{- define "host" }}{{ include "name" . }}.{{ .Release.Namespace }}.svc{{ end }}

{{- define "scheme" }}http{{ if .Values.tls.secret }}s{{ end }}{{ end }}

{{- /* The URL of a member. It takes a list: the context, the name of the pod, and the port. */}}
{{- define "url" }}
{{- include "scheme" (first .) }}://{{ index . 1 }}.{{ include "domain" (first .) }}:{{ last . }}
{{- end }}

{{- /* The URLs of all members, with commas. It takes a list: the context and the port. */}}
{{- define "urls" }}
{{- $context := first . }}
{{- range $n := until (int $context.Values.members) }}
{{- if $n }},{{ end }}
{{- include "url" (list $context (printf "%s-%d" (include "name" $context) $n) (last $)) }}
{{- end }}
{{- end }}

{{- /* Not empty if each member has a volume for its archive. A StatefulSet cannot change its claims. */}}
{{- define "has-backup-volume" }}
{{- $backup := .Values.backup }}
{{- $has := and (ne (toString $backup.enabled) "false") (not $backup.url) }}
{{- $isChosen := kindIs "bool" $backup.ownVolume }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "name" .) }}
{{- $has = false }}
{{- range .spec.volumeClaimTemplates }}
{{- $has = or $has (eq .metadata.name "backup") }}
{{- end }}
{{- if and $isChosen (ne $has $backup.ownVolume) }}
{{- fail (printf "a StatefulSet cannot change its volumes: set backup.ownVolume=%t" $has) }}
{{- end }}
{{- end }}
{{- if ternary $backup.ownVolume $has $isChosen }}true{{ end }}
{{- end }}

{{- /* Where the archive is; empty without a backup. `set-aside` moves only /var/lib/tenet/data. */}}
{{- define "backup-url" }}
{{- if eq (toString .Values.backup.enabled) "false" }}
{{- else if .Values.backup.url }}{{ .Values.backup.url }}
{{- else if include "has-backup-volume" . }}/var/backups/tenet/archive
{{- else }}/var/lib/tenet/archive
{{- end }}
{{- end }}

{{- /* A flag from a list of its name and value. Helm reads numbers as floats, and only toJson prints large ones without an exponent. */}}
{{- define "flag" }}
{{- $value := last . }}
{{- printf "--%s=%s" (first .) (ternary (toString $value) (toJson $value) (kindIs "string" $value)) | quote }}
{{- end }}

{{- /* The variables with which `tenet ctl` acts as root. */}}
{{- define "client-env" }}
{{- if .Values.tls.secret }}
- name: ETCDCTL_CACERT
  value: /tls/ca.crt
- name: ETCDCTL_CERT
  value: /tls/tls.crt
- name: ETCDCTL_KEY
  value: /tls/tls.key
{{- end }}
{{- with (.Values.auth).passwordSecret }}
- name: ETCDCTL_USER
  value: root
- name: ETCDCTL_PASSWORD
  valueFrom:
    secretKeyRef:
      name: {{ tpl . $ }}
      key: {{ $.Values.auth.passwordKey | default "password" }}
      optional: true
{{- end }}
{{- end }}

{{- define "tls-mount" }}
{{- if .Values.tls.secret }}
- name: tls
  mountPath: /tls
{{- end }}
{{- end }}

{{- define "tls-volume" }}
{{- with .Values.tls.secret }}
- name: tls
  secret:
    secretName: {{ . }}
    defaultMode: 0440
{{- end }}
{{- end }}

{{- define "pod-security" -}}
{{- $user := ternary 1001 65532 (not (not (.Values.bitnami).enabled)) -}}
runAsNonRoot: true
runAsUser: {{ $user }}
runAsGroup: {{ $user }}
fsGroup: {{ $user }}
fsGroupChangePolicy: OnRootMismatch
seccompProfile:
  type: RuntimeDefault
{{- end }}

{{- define "container-security" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities:
  drop: [ALL]
{{- end }}
