{{- $name := include "name" . }}
# Removes members from the cluster before their pods go, so that they do not count towards the quorum.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  labels: {{- include "labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  # A job that outlived Helm's timeout must not remove members later.
  activeDeadlineSeconds: 240
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "pod-security" . | nindent 8 }}
      containers:
        - name: scale-down
          image: {{ .Values.image }}
          # The image's own is closed to Bitnami's user.
          workingDir: /
          command: [sh, -ec]
          args:
            - |
              n={{ int .Values.members }}
              while [ "$n" -lt "${COUNT_BEFORE:-0}" ]; do
                set -- "$@" "{{ include "url" (list . (print $name "-$n") 2380) }}"
                n=$((n + 1))
              done
              [ $# = 0 ] || exec tenet ctl member retire --command-timeout=30s "$@"
          env:
            # The hook runs before Helm changes the ConfigMap.
            - name: COUNT_BEFORE
              valueFrom:
                configMapKeyRef:
                  name: {{ $name }}-members
                  key: count
                  optional: true
            - name: ETCDCTL_ENDPOINTS
              value: {{ include "urls" (list . 2379) }}
            {{- include "client-env" . | indent 12 }}
          securityContext: {{- include "container-security" . | nindent 12 }}
      {{- if .Values.tls.secret }}
          volumeMounts: {{- include "tls-mount" . | indent 12 }}
      volumes: {{- include "tls-volume" . | indent 8 }}
            # Tools that run this hook before the installation too may not have made the secret yet.
            optional: true
      {{- end }}
