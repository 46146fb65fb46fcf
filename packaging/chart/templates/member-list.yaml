{{- $name := include "name" . }}
{{- $cluster := list }}
{{- range $n, $url := splitList "," (include "urls" (list . 2380)) }}
{{- $cluster = append $cluster (printf "%s-%d=%s" $name $n $url) }}
{{- end }}
# Everything that depends on the number of members. In the pod template, it would restart every member
# when the number changes.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-members
  labels: {{- include "labels" . | nindent 4 }}
data:
  count: {{ int .Values.members | quote }}
  initial-cluster: {{ join "," $cluster | quote }}
  peer-urls: {{ include "urls" (list . 2380) | quote }}
  client-urls: {{ include "urls" (list . 2379) | quote }}
