# The image that packaging/image has written, in a registry or loaded on every node.
image: tenet:0.1.0

# Number of members, each on a node of its own. See "Change the number of members" in docs/build/kubernetes.md.
members: 3

# More flags for every member, such as --quota-backend-bytes=8589934592.
flags: []

# CPU and memory of a member. Keys are held in memory.
resources:
  requests:
    cpu: 500m
    memory: 1Gi

# Size and class of each member's volume. Without a class it is the cluster's default.
storage:
  size: 10Gi
  class: ""

tls:
  # Secret with ca.crt, tls.crt and tls.key, for clients and between members.
  secret: tenet-tls
  # Issuer of cert-manager that fills this secret, such as {kind: ClusterIssuer, name: internal-ca}.
  issuer: {}

backup:
  # When snapshots are taken, as for cron. An empty text switches them off.
  schedule: "0 3 * * *"
  # How many are kept.
  keep: 14
  # Size of their volume.
  size: 10Gi

# Let the operator of Prometheus collect the metrics.
serviceMonitor: false
