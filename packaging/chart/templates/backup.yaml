{{- $name := include "name" . }}
{{- with .Values.backup.schedule }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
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
              workingDir: /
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
                  value: {{ include "scheme" $ }}://{{ include "host" $ }}:2379
                {{- include "client-env" $ | indent 16 }}
              securityContext: {{- include "container-security" $ | nindent 16 }}
              volumeMounts:
                - name: backups
                  mountPath: /backups
                {{- include "tls-mount" $ | indent 16 }}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ $name }}-backups
            {{- include "tls-volume" $ | indent 12 }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $name }}-backups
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
---
{{- $pod := include "backup-volume-pod" $ }}
# Most storage classes bind a claim only when a pod uses it, and `helm install --wait` waits for that.
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so another pod needs another name.
  name: {{ $name }}-bind-{{ sha256sum $pod | trunc 6 }}
  labels: {{- include "labels" $ | nindent 4 }}
spec:
  template:
    spec: {{- $pod | nindent 6 }}
{{- end }}

{{- define "backup-volume-pod" -}}
restartPolicy: OnFailure
automountServiceAccountToken: false
securityContext: {{- include "pod-security" . | nindent 2 }}
containers:
  - name: bind
    image: {{ .Values.image }}
    workingDir: /
    command: [sh, -c, test -w /backups]
    securityContext: {{- include "container-security" . | nindent 6 }}
    volumeMounts:
      - name: backups
        mountPath: /backups
volumes:
  - name: backups
    persistentVolumeClaim:
      claimName: {{ include "name" . }}-backups
{{- end }}
