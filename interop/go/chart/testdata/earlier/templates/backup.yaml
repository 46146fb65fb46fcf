{{- with .Values.backup.schedule }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-backup
  labels: {{- include "labels" $ | nindent 4 }}
spec:
  schedule: {{ . | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          securityContext: {{- include "pod-security" $ | nindent 12 }}
          containers:
            - name: backup
              image: {{ $.Values.image }}
              command: [sh, -ec]
              args:
                - |
                  tenet ctl snapshot save "/backups/$(date -u +%Y-%m-%dT%H%M).db"
                  set -- /backups/*.db
                  while [ $# -gt {{ $.Values.backup.keep }} ]; do
                    rm "$1"
                    shift
                  done
              env:
                - name: ETCDCTL_ENDPOINTS
                  value: https://{{ include "host" $ }}:2379
                - name: ETCDCTL_CACERT
                  value: /tls/ca.crt
                - name: ETCDCTL_CERT
                  value: /tls/tls.crt
                - name: ETCDCTL_KEY
                  value: /tls/tls.key
              securityContext: {{- include "container-security" $ | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
                - name: tls
                  mountPath: /tls
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $.Release.Name }}-backups
            - name: tls
              secret:
                secretName: {{ $.Values.tls.secret }}
                defaultMode: 0440
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $.Release.Name }}-backups
  labels: {{- include "labels" $ | nindent 4 }}
  annotations:
    # The backups outlive the release.
    helm.sh/resource-policy: keep
spec:
  accessModes: [ReadWriteOnce]
  {{- with $.Values.storage.class }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests:
      storage: {{ $.Values.backup.size }}
{{- end }}
