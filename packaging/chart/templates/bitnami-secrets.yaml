{{- /* Helm deletes what the new chart does not render, so this carries over the secrets that Bitnami's chart made. */}}
{{- if (.Values.bitnami).enabled }}
{{- range list (include "name" .) (print (include "name" .) "-jwt-token") }}
{{- $live := lookup "v1" "Secret" $.Release.Namespace . }}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $live) $.Release.Name }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ . }}
  labels: {{- include "labels" $ | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their data needs the password.
    helm.sh/resource-policy: keep
data: {{- toYaml $live.data | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
