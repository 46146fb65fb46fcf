{{- with .Values.tls.issuer }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "name" $ }}
  labels: {{- include "labels" $ | nindent 4 }}
spec:
  secretName: {{ $.Values.tls.secret }}
  issuerRef: {{- toYaml . | nindent 4 }}
  privateKey:
    algorithm: ECDSA
    rotationPolicy: Always
  usages: [server auth, client auth]
  dnsNames:
    - {{ include "host" $ }}
    - {{ include "name" $ }}
    - "*.{{ include "domain" $ }}"
    - localhost
{{- end }}
