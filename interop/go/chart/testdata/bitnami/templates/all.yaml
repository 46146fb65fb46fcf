{{- $name := print .Release.Name "-etcd" }}
{{- $domain := printf "%s-headless.%s.svc.cluster.local" $name .Release.Namespace }}
{{- $labels := dict "app.kubernetes.io/name" "etcd" "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/component" "etcd" | toJson }}
{{- $cluster := list }}
{{- range until 3 }}
{{- $cluster = append $cluster (printf "%s-%d=http://%s-%d.%s:2380" $name . $name . $domain) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  replicas: 3
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      automountServiceAccountToken: false
      securityContext:
        {runAsUser: 1001, runAsGroup: 1001, runAsNonRoot: true, fsGroup: 1001, fsGroupChangePolicy: Always, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: etcd
          image: etcd
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          args:
            - --name=$(POD)
            - --data-dir=/bitnami/etcd/data
            - --listen-client-urls=http://0.0.0.0:2379
            - --advertise-client-urls=http://$(POD).{{ $domain }}:2379,http://{{ $name }}.{{ .Release.Namespace }}.svc.cluster.local:2379
            - --listen-peer-urls=http://0.0.0.0:2380
            - --initial-advertise-peer-urls=http://$(POD).{{ $domain }}:2380
            - --initial-cluster={{ join "," $cluster }}
            - --initial-cluster-token=etcd-cluster-k8s
            - --auth-token=jwt,priv-key=/token/jwt-token.pem,sign-method=RS256,ttl=10m
            # Only to save the test's CPU time.
            - --bcrypt-cost=4
          ports: [{name: client, containerPort: 2379}, {name: peer, containerPort: 2380}]
          readinessProbe: {httpGet: {path: /readyz, port: client}}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /bitnami/etcd}, {name: etcd-jwt-token, mountPath: /token}]
      volumes: [{name: etcd-jwt-token, secret: {secretName: {{ $name }}-jwt-token}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 8Gi}}}
{{- range $suffix := list "" "-headless" }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}{{ $suffix }}, labels: {{ $labels }}}
spec:
  type: ClusterIP
  {{- if $suffix }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{ $labels }}
  ports: [{name: client, port: 2379, targetPort: client}, {name: peer, port: 2380, targetPort: peer}]
{{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec: {minAvailable: 51%, selector: {matchLabels: {{ $labels }}}}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}, labels: {{ $labels }}}
data: {etcd-root-password: {{ b64enc "secret" }}}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ $name }}-jwt-token, labels: {{ $labels }}}
data: {jwt-token.pem: {{ b64enc .Values.tokenKey }}}
