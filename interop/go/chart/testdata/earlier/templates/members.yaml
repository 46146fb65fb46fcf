{{- $peers := list }}
{{- range until (int .Values.members) }}
{{- $name := printf "%s-%d" $.Release.Name . }}
{{- $peers = append $peers (printf "%s=https://%s.%s:2380" $name $name (include "domain" $)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ .Release.Name }}-members
  # The first members wait for each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "labels" . | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "pod-security" . | nindent 8 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "labels" . | nindent 18 }}
      containers:
        - name: tenet
          image: {{ .Values.image }}
          args:
            - --name=$(MEMBER)
            - --data-dir=/var/lib/tenet/data
            - --listen-client-urls=https://0.0.0.0:2379
            - --advertise-client-urls=https://$(MEMBER).{{ include "domain" . }}:2379
            - --listen-peer-urls=https://0.0.0.0:2380
            - --initial-advertise-peer-urls=https://$(MEMBER).{{ include "domain" . }}:2380
            - --initial-cluster={{ join "," $peers }}
            - --listen-metrics-urls=http://0.0.0.0:2381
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
            {{- range .Values.flags }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: MEMBER
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
          ports:
            - name: client
              containerPort: 2379
            - name: peer
              containerPort: 2380
            - name: metrics
              containerPort: 2381
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            initialDelaySeconds: 10
            timeoutSeconds: 15
            failureThreshold: 8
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
            - name: tls
              mountPath: /tls
      volumes:
        - name: tls
          secret:
            secretName: {{ .Values.tls.secret }}
            defaultMode: 0440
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
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "labels" . | nindent 6 }}
