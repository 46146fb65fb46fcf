{{- define "labels" -}}
app.kubernetes.io/name: tenet
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The domain below which each member has its name. */}}
{{- define "domain" }}{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc{{ end }}

{{- /* The name for clients. The certificate of a member must be good for it. */}}
{{- define "host" }}{{ .Release.Name }}.{{ .Release.Namespace }}.svc{{ end }}

{{- define "pod-security" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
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
