# Values that take over a release of Bitnami's etcd chart which has that chart's defaults.
# See "Take over a release of Bitnami's chart" in docs/build/kubernetes.md.
bitnami:
  enabled: true

# Kubernetes does not allow a change of these in a StatefulSet: they must equal persistence.size and
# persistence.storageClass.
storage:
  size: 8Gi
  class: ""

tls:
  secret: ""

auth:
  passwordSecret: '{{ include "name" . }}'
  passwordKey: etcd-root-password
  tokenSecret: '{{ include "name" . }}-jwt-token'
  tokenKey: jwt-token.pem
