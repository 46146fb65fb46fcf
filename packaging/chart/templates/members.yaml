{{- $name := include "name" . }}
{{- $scheme := include "scheme" . }}
{{- $auth := .Values.auth | default dict }}
{{- $needsToken := and $auth.passwordSecret (not .Values.tls.secret) }}
{{- $backup := .Values.backup }}
{{- $backupURL := include "backup-url" . }}
{{- $hasBackupVolume := include "has-backup-volume" . }}
{{- $backupKey := and $backupURL $backup.keySecret }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  replicas: {{ int .Values.members }}
  serviceName: {{ include "headless" . }}
  # No member is ready before a quorum runs, so the pods must start together.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 86400 | int }}
      securityContext: {{- include "pod-security" . | nindent 8 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "labels" . | nindent 18 }}
      initContainers:
        # A scale-down leaves the volume behind, and a removed member does not start on its old data.
        # This runs once for each pod, so a member that was just removed does not return by a restart.
        - name: set-aside
          image: {{ .Values.image }}
          args:
            - ctl
            - member
            - set-aside
            - $(MEMBER)
            - --peer-urls={{ include "url" (list . "$(MEMBER)" 2380) }}
            - --data-dir=/var/lib/tenet/data
          env:
            - name: MEMBER
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: ETCDCTL_ENDPOINTS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: client-urls}}
            {{- include "client-env" . | indent 12 }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "container-security" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/tenet
            {{- include "tls-mount" . | indent 12 }}
      containers:
        - name: tenet
          image: {{ .Values.image }}
          {{- if $needsToken }}
          # Without a peer certificate, a new member needs a token from root. A founder gets none, and needs none.
          command:
            - sh
            - -c
            - |
              trap exit TERM
              [ -d /var/lib/tenet/data/member ] || export ETCD_JOIN_TOKEN="$(
                ETCDCTL_USER="root:$ROOT_PASSWORD" tenet ctl member token --endpoints={{ $scheme }}://{{ include "host" . }}:2379
              )"
              exec tenet "$@"
            - tenet
          {{- end }}
          args:
            - --name=$(MEMBER)
            - --data-dir=/var/lib/tenet/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --advertise-client-urls={{ include "url" (list . "$(MEMBER)" 2379) }}
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --initial-advertise-peer-urls={{ include "url" (list . "$(MEMBER)" 2380) }}
            # With both, a member without data joins the cluster, unless no other member has data either.
            - --initial-cluster=$(INITIAL_CLUSTER)
            - --join=$(PEER_URLS)
            - --listen-metrics-urls=http://0.0.0.0:2381
            {{- if .Values.tls.secret }}
            - --cert-file=/tls/tls.crt
            - --key-file=/tls/tls.key
            - --trusted-ca-file=/tls/ca.crt
            - --client-cert-auth
            - --peer-cert-file=/tls/tls.crt
            - --peer-key-file=/tls/tls.key
            - --peer-trusted-ca-file=/tls/ca.crt
            - --peer-client-cert-auth
            # A pod calls from an address that no certificate has, so its name counts instead.
            - --peer-skip-client-san-verification
            - --peer-cert-allowed-hostname={{ include "host" . }}
            {{- end }}
            {{- if $auth.tokenSecret }}
            - --auth-token=jwt,priv-key=/token/{{ $auth.tokenKey | default "key.pem" }},sign-method=RS256,ttl=10m
            {{- end }}
            {{- if $backupURL }}
            - {{ include "flag" (list "backup-url" $backupURL) }}
            {{- with $backup.retention }}
            - {{ include "flag" (list "backup-retention" .) }}
            {{- end }}
            {{- with $backup.restore }}
            - {{ include "flag" (list "backup-restore" .) }}
            {{- end }}
            {{- end }}
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
            {{- range $flag, $value := .Values.settings }}
            {{- if not (kindIs "invalid" $value) }}
            - {{ include "flag" (list $flag $value) }}
            {{- end }}
            {{- end }}
          env:
            - name: MEMBER
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: INITIAL_CLUSTER
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: initial-cluster}}
            - name: PEER_URLS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: peer-urls}}
            # For `kubectl exec … tenet backup`, which finds the key and needs a place to write.
            - name: TMPDIR
              value: /var/lib/tenet
            {{- if $backupKey }}
            - name: ETCD_BACKUP_KEY_FILE
              value: /backup-key/key
            {{- end }}
            {{- if $needsToken }}
            - name: ROOT_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ tpl $auth.passwordSecret . }}
                  key: {{ $auth.passwordKey | default "password" }}
                  optional: true
            {{- end }}
          {{- if and $backupURL $backup.credentialsSecret }}
          envFrom:
            - secretRef: {name: {{ tpl $backup.credentialsSecret . | quote }}}
          {{- end }}
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          lifecycle:
            # The controller updates the highest pod even if a lower one is down, and ignores the
            # disruption budget. So the member keeps running until all others are ready.
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  # The kubelet drops a hook's output, so it goes to the member's log if that is possible.
                  - >-
                    command exec >>/proc/1/fd/2;
                    tenet ctl member wait-peers --members-file=/members/client-urls
                    --endpoints={{ include "url" (list . "$MEMBER" 2379) }}
                    {{- if .Values.tls.secret }}
                    --cacert=/tls/ca.crt --cert=/tls/tls.crt --key=/tls/tls.key
                    {{- end }}
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            initialDelaySeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
            # A member that hangs is of no use to the others.
            terminationGracePeriodSeconds: 30
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 15
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "container-security" . | nindent 12 }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/tenet
            - name: members
              mountPath: /members
            {{- include "tls-mount" . | indent 12 }}
            {{- if $auth.tokenSecret }}
            - name: token
              mountPath: /token
            {{- end }}
            {{- if $hasBackupVolume }}
            - name: backup
              mountPath: /var/backups/tenet
            {{- end }}
            {{- if $backupKey }}
            - name: backup-key
              mountPath: /backup-key
            {{- end }}
      volumes:
        - name: members
          configMap:
            name: {{ $name }}-members
        {{- include "tls-volume" . | indent 8 }}
        {{- with $auth.tokenSecret }}
        - name: token
          secret:
            secretName: {{ tpl . $ }}
            defaultMode: 0440
        {{- end }}
        {{- with $backupKey }}
        - name: backup-key
          secret:
            secretName: {{ tpl . $ }}
            defaultMode: 0440
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
    {{- if $hasBackupVolume }}
    - metadata:
        name: backup
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.class }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $backup.size }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
